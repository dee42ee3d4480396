#!/bin/sh
# Runs the commands of the handbook (examples/server/handbook/) on machines: a cluster begins, gets a fourth node,
# restarts, gets a new disk, and loses the fourth node. Then promtool checks the alarms and the metrics.
#   unshare … sh handbook.sh PACKAGES CHECKOUT
. "$(dirname "$0")/machines.sh"
handbook=examples/server/handbook
install_packages
mkdir "$work/certificates"

step() {
  echo "== $*"
}

# of_node <number> <block>: a block of the handbook as it is on this node.
of_node() {
  block "$2" $handbook | sed "s/^node=[0-9]*/node=$1/"
}

# equip <number>: copies the files of a node to its machine.
equip() {
  (cd "$work/certificates" && cp authority.pem "node-$1.pem" "node-$1.key" "$work/n$1/root/etc/kommander")
}

# cluster <commands>: runs them with the client's certificate, on machine 1.
cluster() {
  on 1 "$(block look $handbook | grep -v '^kommanderctl')
$1"
}

# await <text> <commands>: repeats commands until they print the text. Nothing reports changes to a shell.
await() {
  tries=600
  until cluster "$2" >"$work/output" 2>&1 && grep -q "$1" "$work/output"; do
    tries=$((tries - 1))
    [ "$tries" -gt 0 ] || { cat "$work/output"; echo "never saw: $1"; exit 1; }
    sleep 0.1
  done
}

step "certificates"
block certificates net/tls.md >"$work/commands"
block new-certificate $handbook >>"$work/commands"
(cd "$work/certificates" && bash -eu "$work/commands") >"$work/output" 2>&1 || { cat "$work/output"; exit 1; }

step "three nodes begin a cluster"
for node in 1 2 3; do
  boot $node
  equip $node
done
cp "$work/certificates"/client.* "$work/certificates/authority.pem" "$work/n1/root/root"
starts=
for node in 1 2 3; do
  on $node "$(of_node $node first-cluster)" &
  starts="$starts $!"
done
for start in $starts; do
  wait "$start"
done
on 1 "$(block look $handbook)"
await '3 of 3 members up' 'kommanderctl status'
await '^node-3 ' 'kommanderctl members'
await 'users/ann' 'kommanderctl log 1'

step "a fourth node joins"
boot 4
equip 4
on 4 "$(of_node 4 add)"
await '4 of 4 members up' 'kommanderctl status'

step "a node restarts"
cluster "$(block drain $handbook)"
on 1 "$(block restart $handbook)"

step "a node gets an empty disk"
on 3 "$(block new-disk $handbook)"
cluster "$(block next-disk $handbook)"
await '4 of 4 members up' 'kommanderctl status'

step "the fourth node leaves"
cluster "$(block remove $handbook)"
on 4 "$(block retire $handbook)"
await '3 of 3 members up' 'kommanderctl status'
await '^Ann' 'kommanderctl get users/ann'
await 'the same state' 'kommanderctl check'

step "alarms, dashboard and metrics"
for node in 1 2 3; do # some metrics are only on leaders
  on 1 "printf 'GET /metrics HTTP/1.0\\r\\n\\r\\n' |
    openssl s_client -quiet -connect 10.0.0.$node:8080 -cert client.pem -key client.key -CAfile authority.pem 2>/dev/null" |
    sed '1,/^\r$/d' >"$work/metrics-$node"
done
operation=$checkout/examples/server
for name in $(grep -oh 'kommander_[a-z_]*' "$operation/alerts.yml" "$operation/dashboard.json" | sort -u); do
  grep -q "^$name[{ ]" "$work"/metrics-? || { echo "/metrics has no $name"; exit 1; }
done
if command -v promtool >/dev/null; then
  cp "$operation/alerts.yml" "$work/certificates"
  block prometheus $handbook >"$work/certificates/prometheus.yml"
  promtool check config "$work/certificates/prometheus.yml"
  for node in 1 2 3; do
    promtool check metrics <"$work/metrics-$node"
  done
else
  skip "promtool (package prometheus) is not installed, so only the names of the metrics are checked"
fi

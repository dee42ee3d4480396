#!/bin/sh
# Runs the commands of the handbook (docs/operations/) on machines: a cluster begins, gets a fourth node,
# restarts, gets a new disk, loses the fourth node, and gets new credentials and certificates. Then promtool checks the
# alerts and the metrics.
#   unshare … sh handbook.sh PACKAGES CHECKOUT
. "$(dirname "$0")/machines.sh"
handbook=docs/operations
unset KOMMANDER_CONFIG
export HOME=/root
install_packages
boot 9 # the operator's machine
ledger=$work/n9/root/root/ledger

step() {
  echo "== $*"
}

# operate <block>: runs a block of the handbook in the operator's directory. Functions stand for ssh and scp.
operate() (
  commands=$(block "$1" $handbook)
  cd "$work/n9/root/root"
  kommanderctl() { on 9 "kommanderctl $*"; }
  ssh() {
    machine=${1##*.}
    shift
    on "$machine" "$*"
  }
  scp() {
    files=
    while [ $# -gt 1 ]; do
      files="$files $1"
      shift
    done
    machine=${1%%:*}
    cp $files "$work/n${machine##*.}/root${1#*:}"
  }
  eval "$commands"
)

# cluster <block>: runs a block of the handbook on machine 1.
cluster() {
  on 1 "$(block "$1" $handbook)"
}

# await <text> <commands> [<machine>]: retries commands until they print the text. Nothing reports changes to a shell.
await() {
  tries=600
  until on "${3:-1}" "$2" >"$work/output" 2>&1 && grep -q "$1" "$work/output"; do
    tries=$((tries - 1))
    [ "$tries" -gt 0 ] || { tail "$work/output" "$work"/n?/root/run/kommander-server.log; echo "never saw: $1"; exit 1; }
    sleep 0.1
  done
}

# request <node> <path> <file with a token>: prints the command for a request to an HTTP port.
request() {
  printf '%s\n' "printf 'GET $2 HTTP/1.0\r\nAuthorization: Bearer $(cat "$3")\r\n\r\n' |
    openssl s_client -quiet -connect 10.0.0.$1:8080 -CAfile ledger/authority.pem -verify_return_error 2>/dev/null || true"
}

step "three nodes begin a cluster"
for node in 1 2 3; do
  boot $node
done
operate first-cluster
await '3 of 3 members up' 'kommanderctl status'
cluster look
operate own-machine
await '^n3 ' 'kommanderctl member list' 3
await 'users/ann' 'kommanderctl log show 1'
await 'with sudo' 'setpriv --reuid=kommander --regid=kommander --clear-groups kommanderctl status || true'
await 'denied' 'setpriv --reuid=65534 --regid=65534 --clear-groups cat /etc/kommander/node.key || true'

step "a fourth node joins"
boot 4
operate add
await '4 of 4 members up' 'kommanderctl status' 4

step "a node restarts"
cluster drain
cluster restart

step "a node gets an empty disk"
on 3 "$(block new-disk $handbook)"
cluster next-disk
await '4 of 4 members up' 'kommanderctl status'

step "the fourth node leaves"
cluster remove
on 4 "$(block retire $handbook)"
operate forget
await '3 of 3 members up' 'kommanderctl status'
await '^Ann' 'kommanderctl get users/ann'
await 'the same state' 'kommanderctl check'

step "credentials are added, rotated and revoked"
operate add-credential
cp -r "$ledger/clients" "$ledger/old"
shop='kommanderctl --config ledger/old/shop/kommanderctl.conf'
await '^one' "$shop put shop/1 one >/dev/null && $shop get shop/1" 9
operate rotate-credential
await '^HTTP/1.. 200' "$(request 1 /metrics "$ledger/clients/ann/token")" 9
await '^HTTP/1.. 401' "$(request 1 /metrics "$ledger/old/ann/token")" 9
operate revoke-credential
await 'exit 1' "$shop status || echo exit \$?" 9
await 'audit: credential="shop"' 'cat /run/kommander-server.log'

step "all certificates are renewed"
operate renew
for node in 1 2 3; do
  await "$(sed -n 2p "$ledger/nodes/n$node/node.pem")" "openssl s_client -connect 10.0.0.$node:8080 </dev/null || true" 9
done
await '3 of 3 members up' 'kommanderctl status'

step "three nodes run on one machine"
on 9 "$(block one-machine $handbook)
  for try in \$(seq 600); do kommanderctl status 2>&1 | grep '3 of 3 members up' && break; sleep 0.1; done
  kommanderctl put a b
  kill \$(jobs -p)"

step "alerts, dashboard and metrics"
for node in 1 2 3; do # some metrics are only on leaders
  on 9 "$(request $node /metrics "$ledger/clients/prometheus/token")" | sed '1,/^\r$/d' >"$work/metrics-$node"
done
await '^HTTP/1.. 403' "$(request 1 /v1/settings "$ledger/clients/prometheus/token")" 9
operation=$checkout/examples/server/deploy
for name in $(grep -oh 'kommander_[a-z_]*' "$operation/alerts.yml" "$operation/dashboard.json" | sort -u); do
  case $name in kommander_actor_* | kommander_app_durable_* | kommander_app_transaction_*) continue ;; esac # this server has no actors
  grep -q "^$name[{ ]" "$work"/metrics-? || { echo "/metrics has no $name"; exit 1; }
done
if command -v promtool >/dev/null; then
  promtool check rules "$operation/alerts.yml"
  on 9 "$(block prometheus $handbook)
    setpriv --reuid=prometheus --regid=prometheus --clear-groups promtool check config /etc/prometheus/ledger/prometheus.yml"
  for node in 1 2 3; do
    promtool check metrics <"$work/metrics-$node"
  done
else
  skip "promtool (package prometheus) is not installed, so only the names of the metrics are checked"
fi

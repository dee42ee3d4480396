#!/bin/sh
# Runs the command of the Helm chart on three machines that have the names of its pods, and then the chart's check.
#   unshare … sh pods.sh PACKAGES CHECKOUT
. "$(dirname "$0")/machines.sh"
chart=$checkout/examples/server/deploy/chart
install_packages

boot 9 # the operator's machine
on 9 "namespace=books; $(block kubernetes-certificates docs/operations/kubernetes.md)"
files=$work/n9/root/root/ledger

arguments=$(sed -n 's/^ *- \(--.*\)/\1/p' "$chart/templates/statefulset.yaml")
members=$(printf 'ledger-%s@ledger-%s.ledger.books.svc:4000,' 0 0 1 1 2 2)
for node in 1 2 3; do
  boot $node
  pod=ledger-$((node - 1))
  own=$work/n$node/root/etc/kommander/certificates
  sh "$chart/copy-files.sh" "$files/secret" "$own" "$pod.pem" "$pod.key" authority.pem credentials >/dev/null &
  timeout 60 sh -c "until [ -e '$own/.ready' ]; do sleep 0.1; done"
  printf '10.0.0.%s ledger-%s.ledger.books.svc ledger-client\n' 1 0 2 1 3 2 >"$work/n$node/root/etc/hosts"
  words=$(printf '%s\n' "$arguments" | \
    sed "s/\$(POD)/$pod/; s/\$(POD_HOST)/$pod.ledger.books.svc/; s/\$(CLUSTER)/ledger/; s/\$(MEMBERS)/${members%,}/")
  on $node "exec kommander-server $(printf '%s ' $words)" >"$work/$pod" 2>&1 &
done

# The probe of the chart, and a client.
ready='printf "GET /readyz HTTP/1.0\r\n\r\n" | openssl s_client -quiet -connect 10.0.0.1:8080'
tries=600
until on 1 "$ready" 2>/dev/null | grep -qx ready; do
  tries=$((tries - 1))
  [ "$tries" -gt 0 ] || { tail "$work"/ledger-?; exit 1; }
  sleep 0.1
done
cp "$work/n1/root/etc/hosts" "$work/n9/root/etc/hosts"
on 9 'kommanderctl --config ledger/clients/admin/kommanderctl.conf status' | tee "$work/output"
grep -q '3 of 3 members up' "$work/output"

# check <current pods> <requested pods> <port>
cp "$chart/check-members.sh" "$work/n9/root/root"
check() {
  on 9 "NAME=ledger CURRENT=$1 REPLICAS=$2 KOMMANDER_NODES=ledger-client:$3 KOMMANDER_CONFIG=ledger/secret/jobs.conf \
    sh check-members.sh" >"$work/output"
}
check 5 3 7101
check 3 2 7101 && exit 1
grep 'member remove ledger-2' "$work/output"
check 3 3 1 # no node listens there
check 3 2 1 && exit 1
grep 'no ready node' "$work/output"

#!/bin/sh
# Runs the command of the Kubernetes example (examples/server/deploy/kubernetes.yml) on three machines that have the names
# of its pods.
#   unshare … sh pods.sh PACKAGES CHECKOUT
. "$(dirname "$0")/machines.sh"
manifest=$checkout/examples/server/deploy/kubernetes.yml
install_packages

boot 9 # the operator's machine
on 9 "$(block kubernetes-certificates examples/server/handbook/kubernetes.md)"
files=$work/n9/root/root/ledger

arguments=$(sed -n 's/^ *- \(--.*\)/\1/p' "$manifest")
for node in 1 2 3; do
  boot $node
  pod=kommander-$((node - 1))
  cp -r "$files/secret" "$work/n$node/root/etc/kommander/certificates"
  printf '10.0.0.%s kommander-%s.kommander\n' 1 0 2 1 3 2 >"$work/n$node/root/etc/hosts"
  words=$(printf '%s\n' "$arguments" | sed "s/\$(HOSTNAME)/$pod/")
  on $node "exec kommander-server $(printf '%s ' $words)" >"$work/$pod" 2>&1 &
done

# The probe of the example, and a client.
ready='printf "GET /readyz HTTP/1.0\r\n\r\n" | openssl s_client -quiet -connect 10.0.0.1:8080'
tries=600
until on 1 "$ready" 2>/dev/null | grep -qx ready; do
  tries=$((tries - 1))
  [ "$tries" -gt 0 ] || { tail "$work"/kommander-?; exit 1; }
  sleep 0.1
done
cp "$work/n1/root/etc/hosts" "$work/n9/root/etc/hosts"
on 9 'kommanderctl --config ledger/clients/admin/kommanderctl.conf status' | tee "$work/output"
grep -q '3 of 3 members up' "$work/output"

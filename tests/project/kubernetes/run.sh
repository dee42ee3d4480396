#!/bin/bash
# Runs the Helm chart and the handbook's commands on a real Kubernetes, under load. See docs/internals/soak.md#kubernetes.
set -euo pipefail
if [ $# -lt 2 ] || [ -z "$1" ]; then
  echo "usage: $0 CONTEXT IMAGE [OPTION OF helm install]..." >&2
  exit 2
fi
context=$1 image=$2 install_options=("${@:3}")
checkout=$(cd "$(dirname "$0")/../../.." && pwd)
chart=$checkout/examples/server/deploy/chart
namespace=kommander-test-$RANDOM$RANDOM
service=ledger-client.$namespace
work=$(mktemp -d)
caller=$PWD # KUBECONFIG and the options may have relative paths
created=()

# The handbook's commands use these functions too, so nothing reaches the current context.
kubectl() { (cd "$caller" && command kubectl --context "$context" --namespace "$namespace" "${@/=ledger\//=$work/ledger/}"); }
client() { command kubectl --context "$context" --namespace "$namespace-client" "$@"; }
helm() {
  [ "$1" != install ] || set -- "$@" "${install_options[@]}"
  (cd "$caller" && command helm --kube-context "$context" --namespace "$namespace" "$@")
}

fail() {
  echo "FAIL: $*" >&2
  exit 1
}

clean_up() {
  local status=$?
  set +e
  if [ ${#created[@]} -gt 0 ]; then
    [ $status = 0 ] || { kubectl get pods,pvc; kubectl logs -l app=ledger --prefix --tail=20; }
    kubectl delete namespace "${created[@]}" --wait=false
  fi
  cat "$work/report" 2>/dev/null
  rm -rf "$work"
  [ $status = 0 ] && echo PASS || echo FAIL
}
trap clean_up EXIT

handbook() {
  local commands
  commands=$(awk -v name="kubernetes-$1" '/^```/ { on = !on && $2 == name; next } on' "$checkout"/docs/operations/kubernetes*.md)
  (cd "$work"; eval "${commands:?the handbook has no block kubernetes-$1}")
}

eventually() {
  local deadline=$((SECONDS + 300))
  until "$@" >"$work/output" 2>&1; do
    [ $SECONDS -lt $deadline ] || fail "still failing after 300 s: $* $(cat "$work/output")"
    sleep 3
  done
}

# rejected <reason> <command>...: the chart's check must reject the command.
rejected() {
  if "${@:2}"; then fail "not rejected: ${*:2}"; fi
  kubectl logs job/ledger-check | grep "$1"
}

upgrade() { helm upgrade ledger "$chart" --reset-then-reuse-values "$@"; }
revision() { helm history ledger -o json | jq 'map(select(.status == "deployed")) | last.revision'; }
ctl() { client exec load -c ctl -- kommanderctl --config /admin/kommanderctl.conf --node "$service:7101" "$@"; }
containers() { kubectl get pods ledger-{0,1,2} -o jsonpath='{.items[*].status.containerStatuses[0].containerID}'; }
ready_pods() { kubectl get statefulset ledger -o json | jq -e ".status | (.readyReplicas // 0) == $1"; }
has_logged() { kubectl logs "$1" | grep "$2"; }
has_crashed() { kubectl get pod "$1" -o json | jq -e '.status.containerStatuses[0].restartCount > 0'; }

is_settled() {
  kubectl get statefulset ledger -o json | jq -e ".metadata.generation == .status.observedGeneration
    and (.status | [.replicas, .readyReplicas, .updatedReplicas] | all(. == $1))" \
    && ctl member list --json | jq -e ".members | length == $1 and all(.state == \"up\" and .role == \"voter\")"
}

# Writes through the Service from another namespace. Each attempt has its own key, and logs "UPTIME NUMBER ok|failed".
start_load() {
  local common="securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: admin, mountPath: /admin}]"
  client create secret generic admin --from-file="$work/ledger/clients/admin"
  client create -f - <<END
apiVersion: v1
kind: Pod
metadata: {name: load}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
  volumes: [{name: admin, secret: {secretName: admin}}]
  containers:
    - name: ctl
      image: $image
      command: [sleep, infinity]
      $common
    - name: curl
      image: ${CURL_IMAGE:-docker.io/curlimages/curl:8.11.1}
      $common
      command:
        - sh
        - -c
        - |
          read -r token </admin/token
          n=0
          while sleep 0.2; do
            n=\$((n + 1)) outcome=ok
            curl -sf -o /dev/null --connect-timeout 1 -m 5 --cacert /admin/authority.pem -H "Authorization: Bearer \$token" \\
              -X PUT -d \$n https://$service:8080/v1/kv/load/\$n/key || outcome=failed
            read -r now idle </proc/uptime
            echo \$now \$n \$outcome
          done
END
  client wait --for=condition=Ready pod/load --timeout=300s
}

has_written_after() {
  client logs load -c curl >"$work/log" && awk -v n="$1" '$2 > n && $3 == "ok" { found = 1 } END { exit !found }' "$work/log"
}

# Prints the number of acknowledged writes in a log that the store lacks.
count_lost() {
  eventually ctl list load/ --json
  jq -r '.. | objects | select(.key) | "\(.key) \(.value)"' "$work/output" | sort >"$work/stored"
  awk '$3 == "ok" { print "load/" $2 "/key", $2 }' "$1" | sort | comm -23 - "$work/stored" | wc -l
}

# step <function> <members afterwards>: runs it, and then reads back every write that was ever acknowledged.
step() {
  echo "== $1"
  local began=$SECONDS lost
  $1
  eventually is_settled "$2"
  eventually has_written_after "$(client logs load -c curl | wc -l)"
  lost=$(count_lost "$work/log")
  awk -v step="$1" -v from="${reported:-0}" -v lost="$lost" -v took=$((SECONDS - began)) '
    NR > from { count[$3]++ }
    $3 == "ok" { if (NR > from && last && $1 - last > pause) pause = $1 - last; last = $1 }
    END { printf "%-20s %4d s, %4d acknowledged, %3d failed, %d lost, longest pause %.1f s\n", step, took, count["ok"], count["failed"], lost, pause }
  ' "$work/log" | tee -a "$work/report"
  reported=$(wc -l <"$work/log")
  [ "$lost" -eq 0 ] || fail "$lost acknowledged writes are missing or wrong"
}

install() {
  handbook certificates
  handbook install
  [ "$(kubectl exec ledger-1 -- ls /etc/kommander/certificates | xargs)" = "authority.pem credentials ledger-1.key ledger-1.pem" ] \
    || fail "the server has other files than its own"
  start_load
  for host in "$service"{,.svc} "ledger-1.ledger.$namespace.svc"; do
    eventually client exec load -c curl -- curl -sSf -m 9 --cacert /admin/authority.pem "https://$host:8080/readyz"
  done
}

rolling_upgrade() { upgrade --set "image=${NEXT_IMAGE:-$image},env[0].name=RELEASE,env[0].value=next" --wait; }
rollback() { helm rollback ledger 1 --wait; }

broken_upgrade() {
  upgrade --set 'args={--no-such-option}'
  eventually has_crashed ledger-2
  rollback
}

scale_up() { handbook up; }
scale_down() { handbook down; }
scale_up_again() { handbook admit; handbook up; }
lost_volume() { handbook volume; eventually has_logged ledger-1 'the new disk of ledger-0 has replaced'; }

unsafe_changes() {
  local deployed
  deployed=$(revision)
  (upgrade --set replicas=8 2>&1 || true) | grep 'lacks ledger-7.pem'
  rejected 'member remove ledger-2' upgrade --set replicas=2
  rejected 'member remove ledger-4' helm rollback ledger 1
  helm rollback ledger "$deployed" --wait
}

# Writes stop here on purpose. The check must let the repair pass, although no node is ready.
lost_majority() {
  upgrade --set replicas=2 --no-hooks
  eventually ready_pods 0
  rejected 'no ready node' upgrade --set replicas=1
  handbook up
}

reinstall() {
  helm uninstall ledger --cascade foreground --wait
  (helm install ledger "$chart" --set image="$image" 2>&1 || true) | grep 'existing volume data-ledger-3'
  helm install ledger "$chart" --set image="$image",replicas=5 --wait
}

# The writes after the backup are lost on purpose. A volume that is lost afterwards must join, and not restore again.
backup_and_restore() {
  echo "== backup_and_restore"
  kubectl create -f - <<END
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backups}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
END
  cp "$work/log" "$work/before-backup"
  handbook backup
  handbook restore
  eventually is_settled 3
  lost_volume
  kubectl logs ledger-0 -c restore | grep 'joins it instead'
  eventually is_settled 3
  [ "$(count_lost "$work/before-backup")" -eq 0 ] || fail "the restore lacks writes from before the backup"
}

for name in "$namespace" "$namespace-client"; do
  kubectl create namespace "$name"
  created+=("$name")
  kubectl label namespace "$name" pod-security.kubernetes.io/enforce=restricted
done
step install 3
step rolling_upgrade 3
step rollback 3
step broken_upgrade 3
step lost_volume 3
before_scaling=$(containers)
step scale_up 5
step unsafe_changes 5
step scale_down 3
step scale_up_again 5
[ "$(containers)" = "$before_scaling" ] || fail "scaling has restarted a pod"
step lost_majority 5
step reinstall 5
backup_and_restore
# Status 3: a replica was out of reach, because DNS caches still lack its new pod. A difference is never retried.
is_compared() { verdict=0; ctl check || verdict=$?; [ $verdict != 3 ]; }
eventually is_compared
cat "$work/output"
[ $verdict = 0 ] || fail "kommanderctl check exits with $verdict"

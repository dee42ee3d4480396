#!/bin/bash
# Measures the time and space of a backup, a salvage and a restore, with five nodes on this machine.
#
#   bash tests/bench/recovery.sh PROGRAMS [MEGABYTES]
#
# PROGRAMS is the directory of kommander-server and kommanderctl. The default of 2000 MB needs 25 GB in $TMPDIR.
set -euo pipefail
PATH=$(realpath "${1:?name the directory of the programs}"):$PATH
keys=$((${2:-2000} * 100)) # of 10,000 bytes each
work=$(mktemp -d)
trap 'stop_nodes; rm -rf "$work"' EXIT
cd "$work"

members=$(for i in {1..5}; do echo "n$i@127.0.0.1:2400$i"; done | paste -sd,)
export KOMMANDER_CONFIG=/dev/null KOMMANDER_NODES=127.0.0.1:24103
pids=()

start_nodes() {
  for i in {1..5}; do
    kommander-server --node-name "n$i" --port "2400$i" --client-port "2410$i" --http-port "2420$i" --data-dir "data/n$i" \
      --initial-members "$members" --initial-partitions 10 --replication-factor 3 >>"n$i.log" 2>&1 &
    pids+=($!)
    disown
  done
  curl -sf -o /dev/null --retry 600 --retry-delay 1 --retry-all-errors 'http://127.0.0.1:2420[1-5]/readyz' >/dev/null
}

stop_nodes() {
  for pid in "${pids[@]}"; do
    while kill -9 "$pid" 2>/dev/null; do sleep 0.1; done
  done
  pids=()
}

# Neighbouring keys get different random values, so that nothing can be compressed.
fill() {
  for round in {1..20}; do
    head -c 10000 /dev/urandom >value
    curl -sSf --no-progress-meter --parallel --parallel-max 32 --retry 20 -X PUT --data-binary @value \
      "http://127.0.0.1:24203/v1/kv/k[1-$((keys / 20))]/$round" >/dev/null
  done
}

restore_nodes() {
  for i in {1..5}; do
    kommanderctl backup restore backup --node-name "n$i" --initial-members "$members" --data-dir "data/n$i"
  done
}

# timed <label> <command>...
timed() {
  local TIMEFORMAT="%1R s  $1"
  time "${@:2}" >output 2>&1 || { cat output; exit 1; }
}

largest() { du -sm "$@" | sort -n | tail -n 1 | cut -f1; }

start_nodes
fill
timed "backup create" kommanderctl backup create backup
timed "backup check" kommanderctl backup check backup
echo "$(largest backup) MiB  the backup"
kill -STOP "${pids[0]}"
timed "backup create while a node hangs" kommanderctl backup create second
rm -r second
kill -9 "${pids[@]:0:2}"
timed "backup salvage without two nodes" kommanderctl backup salvage salvaged --latest
stop_nodes
rm -r salvaged data

timed "backup restore for all five nodes in turn" restore_nodes
echo "$(largest data/*) MiB  the largest restored directory"
timed "from the start until all nodes are ready" start_nodes
echo "$(largest data/*) MiB  the largest directory then"
found=$(kommanderctl list k --keys-only | wc -l)
echo "$found of $keys keys are back"
[ "$found" = "$keys" ]

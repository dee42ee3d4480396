#!/bin/sh
# Installs missing packages, builds the examples and runs them.
#
#   sh examples/run.sh          sends copies of a text that each Debian system has
#   sh examples/run.sh FILE     sends the lines of FILE
#   sh examples/run.sh --stay   keeps the cluster running at the end, with its console, until Ctrl-C
#
# A bank in three processes loses one of them under load, and must keep its money.
# Then a client sends the lines to three servers. Half way, SIGKILL ends the leader of partition 1. It starts again
# when another node leads. At the end, all nodes must have the same entries, and each acknowledged line.
# The last line is "N passed, N failed" and counts the checks. The exit status is 0 if none failed.
set -u
export KOMMANDER_CONFIG=/dev/null # the example has a cluster of its own
root=$(cd "$(dirname "$0")/.." && pwd) || exit 1
. "$root/cmake/prepare.sh"

stay=
if [ "${1:-}" = --stay ]; then
  stay=yes
  shift
fi
case ${1:-} in
  --help | -h) sed -n '2,11s/^# \{0,1\}//p' "$0"; exit 0 ;;
  -*) die "Unknown option: $1 (sh examples/run.sh --help)" ;;
esac
[ $# -le 1 ] || die "Too many arguments: sh examples/run.sh FILE"
[ $# -eq 0 ] || [ -r "$1" ] || die "Cannot read $1"
text=/usr/share/common-licenses/GPL-3
lines_min=30000
partitions=4
names="n1 n2 n3"

install_packages
configure release
build release kv bank kommander-server replicate
programs="$root/build/release/examples"

scratch=$(mktemp -d) || exit 1
pids=
cleanup() {
  for pid in $pids; do
    kill -9 "$pid" 2>/dev/null
  done
  wait
  rm -rf "$scratch"
}
trap cleanup EXIT
trap 'exit 1' INT TERM HUP

passed=0
failed=0
# check <what> <command>...
check() {
  what=$1
  shift
  if "$@"; then
    passed=$((passed + 1))
    say "  ok      $what"
  else
    failed=$((failed + 1))
    say "  FAILED  $what"
  fi
}

# until_true <seconds> <command>...: repeats the command until it succeeds or the time is over.
until_true() {
  tries=$(($1 * 20))
  shift
  until "$@"; do
    tries=$((tries - 1))
    [ "$tries" -gt 0 ] || return 1
    sleep 0.05
  done
}

# Sets `port` to the next unused port.
port=$((20000 + $$ % 10000))
next_port() {
  port=$((port + 1))
  while grep -qi ":$(printf '%04X' "$port") " /proc/net/tcp /proc/net/tcp6 2>/dev/null; do
    port=$((port + 1))
  done
}

# choose_ports <prefix>: makes a directory with the ports of each node, and sets `cluster` and `clients`.
choose_ports() {
  cluster=
  clients=
  for name in $names; do
    mkdir "$scratch/$1$name"
    next_port
    cluster="$cluster${cluster:+,}$name@127.0.0.1:$port"
    next_port
    clients="$clients${clients:+,}$name@127.0.0.1:$port"
    echo "$port" >"$scratch/$1$name/client-port"
    next_port
    echo "$port" >"$scratch/$1$name/http-port"
  done
}

# -- the servers ----------------------------------------------------------------------------------------------------

pid_of() {
  cat "$scratch/$1/pid"
}

start_server() {
  [ ! -e "$scratch/$1/output" ] || mv "$scratch/$1/output" "$scratch/$1/output-before"
  "$programs/kommander-server" --initial-members "$cluster" --initial-partitions "$partitions" \
    --node-name "$1" --client-port "$(cat "$scratch/$1/client-port")" --http-port "$(cat "$scratch/$1/http-port")" \
    --data-dir "$scratch/$1/data" --machine ledger --apply-log "$scratch/$1/applied" --digest-file "$scratch/$1/digest" \
    --heartbeat-interval 100ms --check-leader-interval 50ms --start-election-timeout 400ms --end-election-timeout 800ms \
    >"$scratch/$1/output" 2>&1 &
  echo $! >"$scratch/$1/pid"
  pids="$pids $!"
  until_true 20 is_up "$1" && return
  cat "$scratch/$1/output" >&2
  die "$1 did not start. See its output above."
}

is_up() {
  grep -qs ' is up ' "$scratch/$1/output"
}

write_digests() {
  for name in $names; do
    rm -f "$scratch/$name/digest"
    kill -USR1 "$(pid_of "$name")" || return 1
  done
  for name in $names; do
    until_true 5 [ -s "$scratch/$name/digest" ] || return 1
  done
}

digests_agree() {
  write_digests && cmp -s "$scratch/n1/digest" "$scratch/n2/digest" && cmp -s "$scratch/n1/digest" "$scratch/n3/digest"
}

# holds_all <name>: checks that the node has applied each acknowledged line at its index, with its text.
holds_all() {
  missing=$(awk '
    FILENAME == ARGV[1] { text[FNR] = $0; next }
    FILENAME == ARGV[2] { place[$1] = $2 " " $3; next }
    FNR == 1 { match(FILENAME, /[0-9]+\.log$/); here = substr(FILENAME, RSTART, RLENGTH - 4) }
    { applied[here " " $0] = 1 }
    END {
      for (number in place)
        if (!((place[number] " " number " " text[number]) in applied))
          missing++
      print missing + 0
    }' "$scratch/input" "$scratch/acks" "$scratch/$1"/applied/*.log)
  [ "$missing" -eq 0 ] || say "          $missing acknowledged lines are missing on $1"
  [ "$missing" -eq 0 ]
}

# stops <name>: checks that SIGTERM ends the server with status 0 within five seconds.
stops() {
  asked=$(date +%s)
  kill -TERM "$(pid_of "$1")" && wait "$(pid_of "$1")" && [ $(($(date +%s) - asked)) -le 5 ]
}

# -- failover -------------------------------------------------------------------------------------------------------

# Prints the milliseconds from $killed_at until another node than $leader acknowledged a line of partition 1.
failover_time() {
  awk -v killed_at="$killed_at" -v leader="$leader" '
    $2 == 1 && $4 != leader && $5 > killed_at { printf "%.0f\n", ($5 - killed_at) / 1000000; exit }' "$scratch/acks"
}

has_failed_over() {
  [ -n "$(failover_time)" ]
}

# -- the bank -------------------------------------------------------------------------------------------------------

start_bank() {
  "$programs/bank" --kommander.node-name="$1" --kommander.initial-members="$cluster" --kommander.data-dir="$scratch/bank-$1/data" \
    --kommander.client-port="$(cat "$scratch/bank-$1/client-port")" --kommander.initial-partitions="$partitions" \
    --kommander.heartbeat-interval=100ms --kommander.check-leader-interval=50ms \
    --kommander.ping-interval=200ms --kommander.ping-timeout=100ms \
    --kommander.start-election-timeout=400ms --kommander.end-election-timeout=800ms >>"$scratch/bank-$1/output" 2>&1 &
  echo $! >"$scratch/bank-$1/pid"
  pids="$pids $!"
}

# Prints the number of transfers that the client has reported.
transfers() {
  awk '/^[0-9]+ transfers$/ && $1 > most { most = $1 } END { print most + 0 }' "$scratch/bank-load"
}

has_transferred() {
  [ "$(transfers)" -ge "$1" ]
}

banks_stop() {
  for name in $names; do
    [ "$name" = "$leader" ] || stops "bank-$name" || return 1
  done
}

run_bank() {
  choose_ports bank-
  for name in $names; do
    start_bank "$name"
  done
  : >"$scratch/bank-load"
  "$programs/bank" --load="$(echo "$clients" | sed 's/n[0-9]@//g')" >>"$scratch/bank-load" 2>&1 &
  load=$!
  pids="$pids $load"
  until_true 40 has_transferred 500 || die "The bank does not work: $(cat "$scratch/bank-load" "$scratch"/bank-*/output)"
  sed -n 's/^before/    &/p' "$scratch/bank-load"
  leader=$("$programs/replicate" --nodes "$clients" --leader-of 1) || die "Partition 1 has no leader."
  kill -9 "$(pid_of "bank-$leader")"
  wait "$(pid_of "bank-$leader")" 2>/dev/null
  say "  killed $leader under load"
  check "bank: the transfers continue" until_true 40 has_transferred $(($(transfers) + 1000))
  kill -TERM "$load"
  wait "$load"
  result=$?
  tail -n 2 "$scratch/bank-load" | sed 's/^/    /'
  check "bank: the sum of money has not changed" [ "$result" -eq 0 ]
  check "bank: the other nodes stop cleanly" banks_stop
}

# -- examples -------------------------------------------------------------------------------------------------------

say "A bank of durable actors in three processes, and a client that transfers money:"
run_bank

splits_and_merges() {
  "$programs/kv" >"$scratch/kv" 2>&1
  result=$?
  sed 's/^/    /' "$scratch/kv"
  return "$result"
}
say "kv: clients count while partitions are split and merged"
check "kv: each counter on each node equals the acknowledged count" splits_and_merges

if [ $# -eq 1 ]; then
  cp "$1" "$scratch/input"
  say "Three servers, and the lines of $1:"
else
  copies=$((lines_min / $(wc -l <"$text") + 1))
  while [ "$copies" -gt 0 ]; do
    cat "$text"
    copies=$((copies - 1))
  done >"$scratch/input"
  say "Three servers, and copies of $text:"
fi
total=$(wc -l <"$scratch/input")
half=$((total / 2))
[ "$total" -ge 1000 ] || die "The file has $total lines. At least 1000 are necessary, so that the leader ends before the last one."

choose_ports ""
for name in $names; do
  start_server "$name"
done
leader=$("$programs/replicate" --nodes "$clients" --leader-of 1) || die "Partition 1 has no leader."
say "  $total lines into $partitions partitions; $leader leads partition 1"

mkfifo "$scratch/feed"
"$programs/replicate" --nodes "$clients" --partitions "$partitions" --acks "$scratch/acks" "$scratch/feed" \
  >"$scratch/client-output" 2>&1 &
client=$!
pids="$pids $client"
exec 3>"$scratch/feed"
head -n "$half" "$scratch/input" >&3
killed=$(pid_of "$leader")
kill -9 "$killed"
killed_at=$(date +%s%N)
wait "$killed" 2>/dev/null
say "  killed $leader after $half lines"
tail -n +$((half + 1)) "$scratch/input" >&3 &
exec 3>&-
check "another node leads partition 1" until_true 30 has_failed_over
say "  acknowledged by another node $(failover_time) ms after the kill"
start_server "$leader"
say "  started $leader again"
check "all lines of the client are acknowledged" wait "$client"
sed 's/^/    /' "$scratch/client-output"
check "$(wc -l <"$scratch/acks") of $total lines are in its file of acknowledgements" [ "$(wc -l <"$scratch/acks")" -eq "$total" ]
check "all three nodes have the same entries in each partition" until_true 30 digests_agree
sed 's/^\([0-9]*\) \([0-9]*\) \([0-9]*\) \(.*\)/    partition \1: \3 lines up to index \2, hash \4/' "$scratch/n1/digest"
for name in $names; do
  check "$name has each acknowledged line" holds_all "$name"
done

say "The key-value store, which a server has unless it is asked for the ledger:"
build release kommanderctl
next_port
"$programs/kommander-server" --data-dir "$scratch/store" --client-port "$port" >"$scratch/store-output" 2>&1 &
store=$!
pids="$pids $store"
puts_and_gets() {
  until_true 20 grep -qs ' is up ' "$scratch/store-output" &&
    "$programs/kommanderctl" --node "127.0.0.1:$port" put users/ann Ann >/dev/null &&
    [ "$("$programs/kommanderctl" --node "127.0.0.1:$port" get users/ann)" = Ann ] && kill "$store" && wait "$store"
}
check "kommanderctl gets the value that it has put" puts_and_gets
if [ -n "$stay" ] && [ "$failed" -eq 0 ]; then
  say "The cluster runs until Ctrl-C. Each node shows all of it:"
  for name in $names; do
    say "  $name  http://127.0.0.1:$(cat "$scratch/$name/http-port")/  client port $(cat "$scratch/$name/client-port")"
  done
  say "In another terminal: $programs/kommanderctl --node 127.0.0.1:$(cat "$scratch/n1/client-port") status"
  wait
fi
for name in $names; do
  check "$name stops cleanly" stops "$name"
done
[ "$failed" -eq 0 ] || for name in $names; do
  say "Last lines of $name:"
  tail -n 15 "$scratch/$name/output" | sed 's/^/  | /'
done
[ "$failed" -ne 0 ] || say "sh examples/run.sh --stay keeps the cluster running, with a console at each node."
say "$passed passed, $failed failed"
[ "$failed" -eq 0 ]

#!/bin/sh
# The demo: a bank of durable actors on three nodes loses a node under load, and no money.
# Installs the Debian packages that the bank needs, and builds it.
#
#   sh examples/run.sh          runs the demo
#   sh examples/run.sh --stay   then keeps the bank and its console running until Ctrl-C
#
# With KOMMANDER_BANK set to the path of a built bank, nothing is installed or built.
# The exit status is 0 if all checks pass.
set -u
root=$(cd "$(dirname "$0")/.." && pwd) || exit 1
. "$root/cmake/prepare.sh"

case "$*" in
  "" | --stay) stay=$* ;;
  --help | -h) sed -n '2,9s/^# \{0,1\}//p' "$0"; exit 0 ;;
  *) die "Unknown arguments: $*. Usage: sh examples/run.sh [--stay]" ;;
esac

bank=${KOMMANDER_BANK:-}
if [ -z "$bank" ]; then
  require_toolchain
  install_packages "$demo_packages"
  # tests/run.sh builds in the same directory, and reuses the library. If it ran first, its configuration stays.
  if [ -e "$root/build/dev/suites.txt" ]; then
    configure dev
  else
    configure dev -DKOMMANDER_TESTS=OFF -DKOMMANDER_SERVER=OFF
  fi
  build dev bank
  bank="$root/build/dev/examples/bank"
fi

scratch=$(mktemp -d) || exit 1
trap 'kill -KILL $(cat "$scratch"/*.pid 2>/dev/null) 2>/dev/null; wait; rm -rf "$scratch"' EXIT
trap 'exit 1' INT TERM HUP PIPE

# Node N listens on three ports: ${ports}1N for Raft, ${ports}2N for clients and ${ports}3N for HTTP.
ports_in_use() {
  for suffix in 11 12 13 21 22 23 31 32 33; do
    grep -qs ":$(printf %04X "$ports$suffix") " /proc/net/tcp /proc/net/tcp6 && return
  done
}
ports=$((200 + $$ % 100))
while ports_in_use; do
  ports=$((ports + 1))
done
address=127.0.0.1:$ports

# start <name> <option>...: runs the bank in the background.
start() {
  name=$1
  shift
  "$bank" "$@" >>"$scratch/$name.log" 2>&1 &
  echo $! >"$scratch/$name.pid"
}

# stop <signal> <name>: returns the exit status of the process.
stop() {
  read -r pid <"$scratch/$2.pid"
  kill -s "$1" "$pid"
  wait "$pid" 2>/dev/null
  status=$?
  rm "$scratch/$2.pid"
  return "$status"
}

start_node() {
  start "n$1" --node-name="n$1" --data-dir="$scratch/n$1" --client-port="${ports}2$1" --http-port="${ports}3$1" \
    --initial-members="n1@${address}11,n2@${address}12,n3@${address}13" --initial-partitions=4 \
    --heartbeat-interval=100ms --check-leader-interval=50ms --ping-interval=200ms --ping-timeout=100ms \
    --start-election-timeout=400ms --end-election-timeout=800ms
}

stop_nodes() {
  stop TERM n1 && stop TERM n2 && stop TERM n3
}

# get <node> <path>
get() {
  curl --silent --fail --max-time 5 --noproxy '*' "http://${address}3$1$2"
}

all_ready() {
  { get 1 /readyz && get 2 /readyz && get 3 /readyz; } >/dev/null
}

# Prints the node that leads the most partitions.
busiest_node() {
  for node in 1 2 3; do
    say "$(get "$node" /metrics | sed -n 's/^kommander_partitions{.*state="leading".*} //p') $node"
  done | sort -n | awk 'END { print $NF }'
}

transfers() {
  awk '/^[0-9]+ transfers$/ && $1 > most { most = $1 } END { print most + 0 }' "$scratch/client.log"
}

has_transferred() {
  [ -e "$scratch/client.log" ] && [ "$(transfers)" -ge "$1" ]
}

# eventually <command>...: retries the command for up to a minute.
eventually() {
  deadline=$(($(date +%s) + 60))
  until "$@"; do
    [ "$(date +%s)" -lt "$deadline" ] || return 1
    sleep 0.1
  done
}

# check <claim> <command>...: ends the demo if the command fails.
passed=0
check() {
  claim=$1
  shift
  if ! "$@"; then
    tail -n 15 "$scratch"/*.log
    say "  FAILED  $claim"
    say "$passed passed, 1 failed"
    exit 1
  fi
  passed=$((passed + 1))
  say "  ok  $claim"
}

say "Starting a bank on three nodes. Each account is a durable actor."
for node in 1 2 3; do
  start_node "$node"
done
check "the cluster is ready" eventually all_ready
start client --load="${address}21,${address}22,${address}23"
check "a client has made 500 transfers" eventually has_transferred 500

victim=$(busiest_node)
say "Killing n$victim, which leads the most partitions, under load."
stop KILL "n$victim"
check "transfers continue on two nodes" eventually has_transferred $(($(transfers) + 1000))
check "no money was lost or created" stop TERM client # the client adds up all accounts before it exits
grep -E '^(before|after):' "$scratch/client.log" | sed 's/^/        /'

say "Restarting n$victim."
start_node "$victim"
check "it has caught up" eventually all_ready

if [ -n "$stay" ]; then
  trap 'exit 0' INT TERM
  cat <<END

Console: http://${address}31/
Any node serves any account. Try these in another terminal:

  curl -d '{"cents": 500}' ${address}31/v1/actors/account/ann/deposit
  curl -d '{"to": "bob", "cents": 200}' ${address}32/v1/actors/account/ann/transfer
  kill -KILL $(cat "$scratch/n2.pid")   # node n2
  curl ${address}33/v1/actors/account/ann

Ctrl-C stops the bank and deletes its data.
END
  wait
  die "All nodes have exited."
fi
check "all nodes shut down cleanly" stop_nodes
say "To try the bank and its console yourself: sh examples/run.sh --stay"
say "$passed passed, 0 failed"

#!/bin/sh
# Compares two builds of kommander-bench on a machine with a changing speed. Both clusters exist at the same time, and
# they get the machine in turns of 100 ms. Prints the ratio of their commit rates, NEW to OLD.
#
#   sh tests/bench/compare.sh OLD NEW PARTITIONS IN_FLIGHT BYTES [SECONDS]    default: 15 seconds
set -u

fail() {
  printf '%s\n' "$*" >&2
  exit 1
}

[ $# -eq 5 ] || [ $# -eq 6 ] || fail "$(sed -n '2,5s/^# \{0,1\}//p' "$0")"
for program in "$1" "$2"; do
  command -v "$program" >/dev/null || fail "\"$program\" is no program: give the path of a kommander-bench."
done
load="--no-disk --warm-up 2 --partitions $3 --in-flight $4 --payload $5 --seconds ${6:-15}"
directory=$(mktemp -d) || exit 1
groups=

# signal <name> <process group>...
signal() {
  name=$1
  shift
  for group in "$@"; do
    kill -s "$name" -- "-$group" 2>/dev/null
  done
}

trap 'signal KILL $groups; wait; rm -rf "$directory"' EXIT
trap 'exit 1' HUP INT TERM

# start <program> <name>: runs the program and its nodes in a process group of their own.
start() {
  # shellcheck disable=SC2086  # a list of words
  setsid "$1" $load --directory "$directory/$2-logs" >"$directory/$2" &
  groups="$groups $!"
}

rate_of() {
  sed -n 's/.*"committed_per_second":\([0-9.]*\).*/\1/p' "$directory/$1"
}

start "$1" old
old=$!
start "$2" new
new=$!
sleep 1 # the elections need no turns
while kill -0 "$old" 2>/dev/null || kill -0 "$new" 2>/dev/null; do
  signal STOP "$new"
  signal CONT "$old"
  sleep 0.1
  signal STOP "$old"
  signal CONT "$new"
  sleep 0.1
done
awk -v old="$(rate_of old)" -v new="$(rate_of new)" \
  'BEGIN { if (old + 0 == 0 || new + 0 == 0) exit 1; printf "{\"ratio\":%.2f}\n", new / old }' \
  || fail "A program has committed nothing; the lines above say why."

#!/bin/sh
# Checks the models exhaustively: run.sh [bootstrap | disks | split | durable]. Without an argument: all.
# Needs spin and a C compiler. Prints the number of states. Fails if an assertion can fail, or if a seeded bug is not
# found.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
compiler_options="-O2 -DCOLLAPSE"
sizes="-m1000000 -w24"

search() { # model, options
  model=$1
  shift
  rm -f ./*.trail
  spin "$@" -a "$here/$model.pml" > spin.log 2>&1 || { cat spin.log; exit 1; }
  if grep -q "^ltl" "$here/$model.pml"; then
    cc -O2 -w -DCOLLAPSE -DMEMLIM="${MEGABYTES:-8000}" -o pan pan.c
    ./pan -a -m1000000 -w24 > pan.log
  else
    cc $compiler_options -w -DSAFETY -DMEMLIM="${MEGABYTES:-8000}" -o pan pan.c
    ./pan $sizes > pan.log
  fi
}

check() { # name, model, options
  name=$1
  shift
  search "$@"
  sed -n "s/.*errors: \([0-9]*\).*/$name: errors \1/p; s/^ *\([0-9.e+]*\) states, stored.*/$name: states \1/p" pan.log
  if grep -qi "errors: [1-9]\|search not completed\|out of memory\|max search depth too small" pan.log; then
    cat pan.log
    if [ -e "$model.pml.trail" ]; then
      shift
      spin "$@" -k "$model.pml.trail" -p -g "$here/$model.pml" | tail -60
    fi
    exit 1
  fi
}

check_fails() { # name, model, options
  name=$1
  shift
  search "$@"
  grep -q "errors: [1-9]" pan.log || { echo "$name: not found"; exit 1; }
  echo "$name: found"
}

if [ "${1:-bootstrap}" = bootstrap ]; then
  check "bootstrap" bootstrap
  check_fails "bootstrap, seeded bug: an order with any ticket" bootstrap -DANY_TICKET
fi
if [ "${1:-disks}" = disks ]; then
  check "disks" disks
  for bug in ANY_VALUE NO_RECORD SAME_ID; do
    check_fails "disks, seeded bug $bug" disks -D$bug
  done
fi
if [ "${1:-split}" = split ]; then
  check "one operation, two attempts, three writes" split -DWRITES=3
  check "two operations, two attempts" split -DOPERATIONS=2
  compiler_options=-O0 # these searches end early
  for bug in LAST_WITHOUT_FENCE FENCE_NOT_APPLIED REPETITION_IS_NEW CURSOR_OF_ANY_EXPORT EXPORT_OUTLIVES_TERM \
    ATTEMPT_REPLACES_COMPLETE LATE_FENCE; do
    check_fails "split, seeded bug $bug" split -D$bug
  done
fi
if [ "${1:-durable}" = durable ]; then
  compiler_options="-O1 -DNOREDUCE" # these searches take less time than the compiler
  sizes="-m10000 -w20"
  check "three batches, one fault" durable -DREQUESTS -DCOUNT=3 -DFAULTS=1
  check "two batches, two faults" durable -DREQUESTS
  check "two batches, one fault, another client" durable -DREQUESTS -DFAULTS=1 -DOTHER_GATEWAY
  check "two messages, a former host of the receiver" durable -DMESSAGES -DFAULTS=1
  check "two messages, a former host of the sender" durable -DMESSAGES -DFAULTS=1 -DSURVIVOR=sender
  check "three messages, two faults" durable -DMESSAGES -DCOUNT=3 -DSURVIVOR=neither
  check "three timers, two faults" durable -DTIMER -DCOUNT=3
  compiler_options="-O0 -DNOREDUCE"
  for bug in NO_VERSION_CHECK RESPONSE_BEFORE_COMMIT RECEIPT_DROPPED_EARLY HOST_OUTLIVES_GENERATION NO_BARRIER NO_SECOND_LOOK \
    UNKNOWN_ENDS_BY_CLOCK STEP_OUTLIVES_BATCH; do
    check_fails "durable requests, seeded bug $bug" durable -DREQUESTS -DFAULTS=1 -DOTHER_GATEWAY -D$bug
  done
  for bug in RECEIPT_DROPPED_EARLY RECORD_GOES_EARLY MARK_WITHOUT_ID PULL_FOR_ANY_RECEIPT; do
    check_fails "durable messages, seeded bug $bug" durable -DMESSAGES -DFAULTS=1 -DSURVIVOR=neither -D$bug
  done
  check_fails "durable messages, seeded bug STALE_PULL" durable -DMESSAGES -DFAULTS=1 -DSURVIVOR=sender -DSTALE_PULL
  for bug in TIMER_NOT_MOVED ANY_DEADLINE; do
    check_fails "durable timers, seeded bug $bug" durable -DTIMER -DFAULTS=1 -D$bug
  done
fi

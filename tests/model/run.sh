#!/bin/sh
# Checks the models exhaustively: run.sh [bootstrap | disks | split | durable | processor]. Without an argument: all.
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
  check "two batches, one fault, no state" durable -DREQUESTS -DFAULTS=1 -DSTATELESS
  check "three timers, two faults" durable -DTIMER -DCOUNT=3
  compiler_options="-O0 -DNOREDUCE -DNOBOUNDCHECK" # the searches above have checked the indexes
  for bug in NO_VERSION_CHECK RESPONSE_BEFORE_COMMIT RECEIPT_DROPPED_EARLY HOST_OUTLIVES_GENERATION NO_BARRIER NO_SECOND_LOOK \
    UNKNOWN_ENDS_BY_CLOCK STEP_OUTLIVES_BATCH NO_DIGEST; do
    check_fails "durable requests, seeded bug $bug" durable -DREQUESTS -DFAULTS=1 -DOTHER_GATEWAY -D$bug
  done
  check_fails "durable records, seeded bug RECORD_GOES_EARLY" durable -DREQUESTS -DSTATELESS -DFAULTS=1 -DRECORD_GOES_EARLY
  for bug in STEP_ERASES_RECORD REJECTION_IS_CERTAIN; do
    check_fails "durable records, seeded bug $bug" durable -DREQUESTS -DSTATELESS -DFAULTS=0 -D$bug
  done
  for bug in TIMER_NOT_MOVED ANY_DEADLINE; do
    check_fails "durable timers, seeded bug $bug" durable -DTIMER -DFAULTS=1 -D$bug
  done
  compiler_options="-O1 -DNOREDUCE"
  check "two messages, two faults" channel -DFAULTS=2
  compiler_options="-O0 -DNOREDUCE"
  check "two messages, a backup" channel -DBACKUP -DFAULTS=0
  check "two messages, data of 0.9.0" channel -DOLD_DATA -DFAULTS=0
  check "a stuck receiver" bundle
  compiler_options="-O0 -DNOREDUCE -DNOBOUNDCHECK"
  for bug in NUMBERS_RESTART AS_OF_WITHOUT_ENTRY AS_OF_AFTER_READ TORN_SCAN SENDER_LOSES_TIME RECEIVER_LOSES_TIME \
    NO_FIRST_HORIZON HORIZON_NOT_RAISED NO_VERSION_CHECK ACKNOWLEDGES_ALL STALE_QUERY REMOVAL_OUT_OF_ORDER QUEUED_PUSH_IGNORED \
    NO_DIGEST QUERY_TIME_IGNORED NO_EMPTY_ENTRY; do
    check_fails "channel, seeded bug $bug" channel -DBUG=$bug
  done
  for bug in PUSH_TIME_IGNORED RESPONSE_TIME_IGNORED; do
    check_fails "backup, seeded bug $bug" channel -DBACKUP -DFAULTS=0 -DBUG=$bug
  done
  for bug in OLD_RECEIPT_TRUSTED OLD_RECEIPT_WITHOUT_ID DEFERRAL_ACKNOWLEDGES; do
    check_fails "data of 0.9.0, seeded bug $bug" channel -DOLD_DATA -DFAULTS=0 -DBUG=$bug
  done
  for bug in BUNDLE_WAITS_FOR_ALL RETRY_IS_QUEUED ERROR_FAILS_BUNDLE; do
    check_fails "bundle, seeded bug $bug" bundle -DBUG=$bug
  done
fi
if [ "${1:-processor}" = processor ]; then
  compiler_options="-O0 -DNOREDUCE"
  sizes="-m10000 -w20"
  check "a read between two writes" batches -DREQUESTS=3 -DREADS=4
  check "a read of another client, two faults" batches -DOTHER_CLIENT -DFAULTS=2
  check "a receipt expires" batches -DEXPIRY=2
  check "two senders, two faults" streams -DFAULTS=2
  check "two receivers, two faults" streams -DFAN_OUT -DFAULTS=2
  check "an inbox and a purge" streams -DPAIRS=1 -DINBOX -DPURGE
  check "backpressure" streams -DPAIRS=1 -DINBOX -DBACKPRESSURE -DMESSAGES=3
  check "a backup, two faults" streams -DPAIRS=1 -DBACKUP -DFAULTS=2
  compiler_options="-O0 -DNOREDUCE -DNOBOUNDCHECK"
  for bug in NO_PREDECESSOR IDS_ARE_COUNTED CACHE_SURVIVES_FAILURE RESPONSE_BEFORE_COMMIT DUPLICATE_BEFORE_COMMIT \
    READ_WITHOUT_RECEIPT LOWER_SEQUENCE_RUNS RECEIPTS_NOT_MOVED; do
    check_fails "batches, seeded bug $bug" batches -DREQUESTS=3 -DREADS=4 -DBUG=$bug
  done
  for bug in NO_OPENING_ENTRY NO_FENCE RUN_SURVIVES_FAILURE READ_BEFORE_COMMIT NO_BARRIER; do
    check_fails "reads, seeded bug $bug" batches -DOTHER_CLIENT -DFAULTS=2 -DBUG=$bug
  done
  for bug in MOVE_LOSES_TIME RECEIPT_EXPIRES_EARLY DEADLINE_NOT_CHECKED; do
    check_fails "receipts, seeded bug $bug" batches -DEXPIRY=2 -DBUG=$bug
  done
  for bug in PUSH_BEFORE_COMMIT PUSH_SKIPS_OLDEST PUSH_DIVIDES_NUMBER DUPLICATE_ACK_BEFORE_COMMIT ACK_IGNORES_RANGE \
    MARK_IGNORES_SENDERS MARK_GOES_BACK MARKS_NOT_MOVED MERGE_TAKES_HIGHER_MARK OUTBOX_NOT_MOVED NUMBERS_RESTART \
    LOCAL_OVERTAKES_OUTBOX; do
    check_fails "streams, seeded bug $bug" streams -DFAULTS=2 -DBUG=$bug
  done
  for bug in OVERTAKES_INBOX PURGE_WITHOUT_TOMBSTONE; do
    check_fails "inboxes, seeded bug $bug" streams -DPAIRS=1 -DINBOX -DPURGE -DBUG=$bug
  done
  for bug in CONGESTION_IGNORED CONGESTION_NOT_POLLED; do
    check_fails "backpressure, seeded bug $bug" streams -DPAIRS=1 -DINBOX -DBACKPRESSURE -DMESSAGES=3 -DBUG=$bug
  done
  for bug in PUSH_TIME_IGNORED ACK_TIME_BEFORE_COMMIT DUPLICATE_ACK_WITHOUT_TIME MOVE_LOSES_TIME; do
    check_fails "backup, seeded bug $bug" streams -DPAIRS=1 -DBACKUP -DFAULTS=2 -DBUG=$bug
  done
fi

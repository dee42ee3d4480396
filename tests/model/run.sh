#!/bin/sh
# Checks the models exhaustively: run.sh [bootstrap | disks | split | processor | messages | staging | transactions]. Default: all.
# Needs spin and a C compiler. Prints the number of states. Fails if an assertion can fail, or if a seeded bug is not
# found. With KOMMANDER_SHORT, only the first configuration of each model and every fifth seeded bug are checked.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
compiler_options="-O2 -DCOLLAPSE"
sizes="-m1000000 -w24"
checked_models=" "
bug_number=0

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
  case $checked_models in *" $1 "*) [ -z "${KOMMANDER_SHORT:-}" ] || return 0 ;; esac
  checked_models="$checked_models$1 "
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
  bug_number=$((bug_number + 1))
  [ -z "${KOMMANDER_SHORT:-}" ] || [ $((bug_number % 5)) -eq 1 ] || return 0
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
if [ "${1:-processor}" = processor ]; then
  compiler_options="-O0 -DNOREDUCE" # these searches take less time than the optimizer
  sizes="-m10000 -w20"
  check "a read between two writes, two faults" batches -DREQUESTS=3 -DREADS=4 -DFAULTS=2
  check "another client and another actor, two faults" batches -DOTHER_CLIENT -DOTHER_BATCHES -DFAULTS=2
  check "a receipt expires" batches -DREQUESTS=3 -DREADS=4 -DTIME_MAX=2
  check "a timer is replaced" batches -DTIMER -DTIME_MAX=3
  check "three requests in slots, splits and merges" receipts -DREQUESTS=3
  compiler_options="-O0 -DNOREDUCE -DNOBOUNDCHECK" # the searches above have checked the indexes
  for bug in NO_PREDECESSOR IDS_ARE_COUNTED NO_FIRST_OPENING NO_FENCE UNKNOWN_IS_FAILURE READ_REPLACES_OPENING \
    PREFIX_IS_DISCARDED OPENING_COMMITS_ALL CACHE_SURVIVES_DISCARD RUN_AHEAD_SURVIVES RESPONSE_BEFORE_COMMIT \
    DUPLICATE_BEFORE_COMMIT RETRY_IS_CERTAIN; do
    check_fails "batches, seeded bug $bug" batches -DBUG=$bug
  done
  for bug in SURVIVOR_IS_REJECTED READ_BEFORE_COMMIT NO_BARRIER; do
    check_fails "batches, seeded bug $bug" batches -DOTHER_CLIENT -DOTHER_BATCHES -DBUG=$bug
  done
  for bug in READ_WITHOUT_RECEIPT UNKNOWN_ENDS_BY_CLOCK MOVE_LOSES_TIME RECEIPT_EXPIRES_EARLY DEADLINE_NOT_CHECKED; do
    check_fails "deadlines, seeded bug $bug" batches -DREADS=4 -DTIME_MAX=2 -DBUG=$bug
  done
  for bug in TIMER_FROM_STORE TIMER_NOT_MOVED ANY_DEADLINE; do
    check_fails "timers, seeded bug $bug" batches -DTIMER -DTIME_MAX=3 -DBUG=$bug
  done
  for bug in LOWER_NUMBER_RUNS NO_INHERITANCE NO_ORDERING_RECEIPT ORDERING_ENDS_EARLY NO_MARKER ROW_ENDS_EARLY \
    SPLIT_COPIES_NOTHING MERGE_DROPS_RECEIPTS REPLACES_ANY_NUMBER REPLACES_ANY_DEADLINE REPLACES_ANY_HASH; do
    check_fails "receipts, seeded bug $bug" receipts -DBUG=$bug
  done
fi
if [ "${1:-messages}" = messages ]; then
  compiler_options="-O1 -DNOREDUCE"
  sizes="-m10000 -w20"
  check "two messages, two faults" channel -DFAULTS=2
  compiler_options="-O0 -DNOREDUCE"
  check "two messages, a backup" channel -DBACKUP -DFAULTS=0
  check "two messages, data of 0.9.0" channel -DOLD_DATA -DFAULTS=0
  check "a stuck receiver" bundle
  check "three local messages" local
  compiler_options="-O0 -DNOREDUCE -DNOBOUNDCHECK"
  for bug in NUMBERS_RESTART AS_OF_WITHOUT_ENTRY AS_OF_AFTER_READ TORN_SCAN SENDER_LOSES_TIME RECEIVER_LOSES_TIME \
    NO_FIRST_HORIZON HORIZON_NOT_RAISED NO_OPENING_BATCH ACKNOWLEDGES_ALL STALE_QUERY REMOVAL_OUT_OF_ORDER QUEUED_PUSH_IGNORED \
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
  for bug in OVERTAKES_OUTBOX OVERTAKES_UNCOMMITTED ELIDES_ACROSS_BATCHES ELIDES_UNHANDLED ELIDES_ONLY_RECEIPT \
    ELISION_ERASES_OLD_RECEIPT RUN_SURVIVES_DISCARD LATE_INPUT_RUNS RECEIPT_FROM_STORE; do
    check_fails "local delivery, seeded bug $bug" local -DBUG=$bug
  done
fi
if [ "${1:-staging}" = staging ]; then
  compiler_options="-O1 -DNOREDUCE"
  sizes="-m10000 -w20"
  check "three staged messages" staging -DCOUNT=3 -DFAULTS=0
  check "two staged receipts, one fault" staging -DRECEIVER
  check "two staged receipts, a backup" staging -DRECEIVER -DBACKUP -DFAULTS=0
  check "two staging rows, three splits and merges" staging_moves
  compiler_options="-O0 -DNOREDUCE"
  check "two staged messages, two faults" staging -DFAULTS=2
  check "two staged messages, a backup, one fault" staging -DBACKUP
  compiler_options="-O0 -DNOREDUCE -DNOBOUNDCHECK"
  for bug in CHECK_IGNORES_STAGED CHECK_IGNORES_OBSOLETE NEWEST_ROW_FIRST RUN_BEFORE_SPILL FIRST_IGNORES_STAGED \
    SPILL_LOWERS_COUNT CHECK_IGNORES_STORED LOAD_WITHOUT_BARRIER SPILL_KEEPS_PROOF RUN_MISSES_SPILL; do
    check_fails "staged messages, seeded bug $bug" staging -DBUG=$bug
  done
  check_fails "staged messages, seeded bug COPY_AFTER_READ" staging -DCOUNT=3 -DFAULTS=0 -DBUG=COPY_AFTER_READ
  for bug in STORED_RECEIPT_FIRST STORED_RECEIPT_ADMITS CHECK_DROPS_SUCCESSOR INHERITED_NEWEST_FIRST NEWEST_NOT_RAISED \
    NEWEST_STARTS_AT_ZERO PUSH_TIME_IGNORED; do
    check_fails "staged receipts, seeded bug $bug" staging -DRECEIVER -DBUG=$bug
  done
  check_fails "backup, seeded bug QUERY_TIME_IGNORED" staging -DRECEIVER -DBACKUP -DFAULTS=0 -DBUG=QUERY_TIME_IGNORED
  for bug in COPY_IGNORES_HASH FENCE_IGNORED FENCED_ROWS_DROPPED LIMIT_NOT_LOWERED LIMIT_AT_FENCE; do
    check_fails "splits and merges, seeded bug $bug" staging_moves -DBUG=$bug
  done
fi
if [ "${1:-transactions}" = transactions ]; then
  compiler_options="-O1 -DNOREDUCE"
  sizes="-m10000 -w22"
  check "two crossing transactions, one fault" transactions
  check "participants that only read, one fault" transactions -DWRITES=0
  check "a backup, one fault" transactions -DBACKUP -DATTEMPTS=1
  compiler_options="-O0 -DNOREDUCE -DNOBOUNDCHECK"
  for bug in STALE_VOTE COMMIT_BY_ATTEMPT QUERY_WITHOUT_BARRIER CONFIRMATION_WITHOUT_BARRIER QUERY_IGNORES_COMMITTING \
    DECISION_NOT_INHERITED DECISION_WAITS_FOR_RESUME READ_PAST_LOCK RUN_PAST_LOCK YOUNGER_WAITS; do
    check_fails "transactions, seeded bug $bug" transactions -DBUG=$bug
  done
  check_fails "a condition, seeded bug READER_WITHOUT_LOCK" transactions -DWRITES=0 -DBUG=READER_WITHOUT_LOCK
  for bug in VOTE_TIME_IGNORED DECISION_TIME_IGNORED CONFIRMATION_TIME_IGNORED; do
    check_fails "backup, seeded bug $bug" transactions -DBACKUP -DATTEMPTS=1 -DFAULTS=0 -DBUG=$bug
  done
fi

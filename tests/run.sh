#!/bin/sh
# Installs what is missing, builds the tests and runs them.
#
#   sh tests/run.sh                      all suites
#   sh tests/run.sh NAME...              only these, and builds only what they need
#   sh tests/run.sh --sanitize           with the address and undefined-behaviour sanitizers: the suites without actors
#   sh tests/run.sh --sanitize NAME...   these, or all suites with the name "all"
#   sh tests/run.sh --caf1 ...           the same with the CAF 1.x in CAF_ROOT; "all suites" includes this if it is set
#   sh tests/run.sh --list               names the suites
#
# Suites in real time mostly wait, so the suites that compute run beside them, with a lower priority.
# The last line is "N passed, N failed" and counts tests; a suite is a file or a few with many tests. The exit status is 0
# if nothing failed. Each suite's output is kept in build/<preset>/test-logs/<suite>.log.
set -u
root=$(cd "$(dirname "$0")/.." && pwd) || exit 1
. "$root/cmake/prepare.sh"

usage() {
  sed -n '2,9s/^# \{0,1\}//p' "$0"
}

# Prints "passed failed" of a suite's log: each test has a line "- name", and when it is through a line "-> n checks" that
# a line "(good/bad)" follows if a check failed. A test that stops its process, or never ends, lacks the second line.
count_tests() {
  awk '
    /^- / { begun++ }
    /^  -> [0-9]+ check/ { ended++ }
    /^ \([0-9]+\/[0-9]+\)$/ { bad++ }
    END {
      passed = ended - bad
      failed = begun - passed
      if (failed == 0 && exit_status != 0)
        failed = 1
      print passed + 0, failed + 0
    }' exit_status="$2" "$1"
}

# explain <log>: what failed in a suite, and the end of what it printed.
explain() {
  sed -n '/failed tests:/,/^$/p' "$1" | sed -n 's/^ *- [^:]*:/      failed: /p'
  unfinished=$(awk '/^- / { name = substr($0, 3); open = 1 } /^  -> [0-9]+ check/ { open = 0 } END { if (open) print name }' "$1")
  [ -z "$unfinished" ] || say "      stopped in: $unfinished"
  grep -E '^!!|Sanitizer:|runtime error:' "$1" | head -n 20 | sed 's/^/      | /'
  say "      the end of its output ($1):"
  tail -n 25 "$1" | sed 's/^/      | /'
}

# run_suite <name>: runs it, prints a line about it, and more if it failed; leaves "passed failed" in <name>.count.
run_suite() {
  suite_log="$logs/$1.log"
  begun_at=$(date +%s)
  (cd "$root" && nice -n "$niceness" ctest --test-dir "build/$preset" -R "^$1\$" --no-tests=error --verbose) >"$suite_log.raw" 2>&1
  result=$?
  took=$(($(date +%s) - begun_at))
  # CTest puts the test's number before each line.
  sed 's/^[0-9][0-9]*: \{0,1\}//' "$suite_log.raw" >"$suite_log"
  rm -f "$suite_log.raw"
  count_tests "$suite_log" "$result" >"$logs/$1.count"
  read -r passed failed <"$logs/$1.count"
  # One write, so that the lines of suites that run side by side do not mix.
  if [ "$result" -eq 0 ] && [ "$failed" -eq 0 ]; then
    printf '  %-22s %s\n' "$1" "$passed passed ($took s)"
  else
    report=$(printf '  %-22s %s\n' "$1" "$passed passed, $failed FAILED ($took s)"; explain "$suite_log")
    say "$report"
  fi
}

# run_side_by_side <niceness> <lanes> <name>...: runs one suite at a time in each lane.
run_side_by_side() {
  niceness=$1
  lanes=$2
  shift 2
  queue=$(mktemp -d) || exit 1
  while [ "$lanes" -gt 0 ]; do
    for suite in "$@"; do
      mkdir "$queue/$suite" 2>/dev/null && run_suite "$suite"
    done &
    lanes=$((lanes - 1))
  done
  wait
  rm -rf "$queue"
}

preset=release
generation=
list_only=
suites=
for argument in "$@"; do
  case $argument in
    --sanitize) preset=sanitize ;;
    --caf1) generation=-caf1 ;;
    --list) list_only=yes ;;
    --help | -h) usage; exit 0 ;;
    -*) usage >&2; die "Unknown option: $argument" ;;
    *) suites="$suites $argument" ;;
  esac
done

named=$suites
kind=$preset
preset=$preset$generation
second_caf=
if [ $# -eq 0 ] && has_caf1; then
  second_caf=$CAF_ROOT
fi

[ "$kind" = release ] || packages="$packages $clang_packages"
install_packages
configure "$preset"
table="$root/build/$preset/suites.txt"
known=$(awk '{ print $1 }' "$table")
if [ -n "$list_only" ]; then
  say "$known"
  exit 0
fi
for suite in $suites; do
  [ "$suite" = all ] || printf '%s\n' "$known" | grep -qx -- "$suite" \
    || die "There is no suite \"$suite\". The suites are:" $known
done
case "$kind $suites" in
  "sanitize ") suites=$(awk '$2 == "core" { print $1 }' "$table") ;;
  "release " | *" all") suites=$known ;;
esac

# shellcheck disable=SC2046,SC2086  # lists of words
build "$preset" $(printf '%s\n' $suites | awk 'NR == FNR { wanted[$1]; next } $1 in wanted { print $4 }' - "$table" | sort -u)

if [ "$kind" = sanitize ]; then
  export ASAN_OPTIONS="detect_stack_use_after_return=1:check_initialization_order=1:max_allocation_size_mb=4096"
  ASAN_OPTIONS="$ASAN_OPTIONS:allocator_release_to_os_interval_ms=-1" # returned pages would be faulted in again
  # Recording where each block was allocated is slow. A suite that is named gets the full stacks. With fewer than
  # 2 frames, the sanitizer reports no leaks.
  case $named in "" | *" all") ASAN_OPTIONS="$ASAN_OPTIONS:malloc_context_size=2" ;; esac
  [ -n "$named" ] || export KOMMANDER_FEW_SEEDS=1 # the release build runs all seeds
  export UBSAN_OPTIONS="print_stacktrace=1"
fi
logs="$root/build/$preset/test-logs"
mkdir -p "$logs"
rm -f "$logs"/*.count
# of_kind <pattern> [<option of sort>]: those of $suites, the longest first.
of_kind() {
  printf '%s\n' $suites | awk -v kind="$1" 'NR == FNR { wanted[$1]; next } $1 in wanted && $2 ~ kind' - "$table" \
    | sort -s -k 3nr ${2:+"$2"} | cut -d ' ' -f 1
}
say "Running in build/$preset"
# The long suites of RocksDB mostly wait. Their names begin with "wal", so the reverse order starts them early.
computing=$(of_kind "core|shared" -k1r)
# shellcheck disable=SC2046,SC2086  # lists of words
if [ "$kind" = sanitize ] && [ -n "$named" ]; then
  # With sanitizers, the suites in real time fill the processors. A simulator beside them would reach its timeout.
  run_side_by_side 0 $(($(nproc) + 2)) $(of_kind real_time)
  run_side_by_side 0 "$(nproc)" $computing
else
  run_side_by_side 5 $(($(nproc) + 2)) $computing &
  run_side_by_side 0 $(($(nproc) + 2)) $(of_kind real_time) &
  wait
fi

passed=0
failed=0
failed_suites=
for suite in $suites; do
  read -r good bad <"$logs/$suite.count"
  passed=$((passed + good))
  failed=$((failed + bad))
  [ "$bad" -eq 0 ] || failed_suites="$failed_suites $suite"
done
options=${generation:+--caf1 }
[ "$kind" = release ] || options="--sanitize $options"
[ -z "$failed_suites" ] || say "Failed suites:$failed_suites. Run one again with: sh tests/run.sh ${options}NAME"
if [ -n "$second_caf" ]; then
  # A build that fails counts as one failed test.
  CAF_ROOT=$second_caf sh "$0" --caf1 | tee "$logs/caf1.txt"
  counts=$(tail -n 1 "$logs/caf1.txt" | sed -n 's/^\([0-9]*\) passed, \([0-9]*\) failed$/\1 \2/p')
  counts=${counts:-0 1}
  passed=$((passed + ${counts% *}))
  failed=$((failed + ${counts#* }))
  say "With both generations of CAF:"
elif [ $# -eq 0 ]; then
  say "Not tested with CAF 1.x: CAF_ROOT does not name an installation of it."
fi
say "$passed passed, $failed failed"
[ "$failed" -eq 0 ]

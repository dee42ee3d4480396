#!/bin/sh
# Installs missing Debian packages, builds the selected test suites and runs them.
#
#   sh tests/run.sh                  the quick tier: unit, story and cluster tests, a short simulation and the demo
#   sh tests/run.sh --all            the quick and the extended tier; installs Chromium, promtool and Spin
#   sh tests/run.sh NAME...          only these suites
#   sh tests/run.sh --release ...    in the optimized build with the default compiler, instead of the development build
#   sh tests/run.sh --gcc ...        with GCC and no optimization, which is too slow for the long suites
#   sh tests/run.sh --sanitize ...   with ASan and UBSan; by default the suites labelled "sanitize"
#   sh tests/run.sh --races ...      with TSan; by default the suites labelled "races"
#   sh tests/run.sh --caf1 ...       with the CAF 1.x in CAF_ROOT; a plain --all includes this if CAF_ROOT is set
#   sh tests/run.sh --short ...      as in CI: a fifth of the seeds, and without the long tests of tests/tiers.cmake
#   sh tests/run.sh --build ...      only installs and builds what the suites need
#   sh tests/run.sh --list           lists the suites and their labels
#
# The last line is "N passed, N failed, N skipped" and counts tests, not suites. The exit status is 0 if nothing failed.
# Each suite's output is kept in build/<preset>/test-logs/<suite>.log.
set -u
root=$(cd "$(dirname "$0")/.." && pwd) || exit 1
. "$root/cmake/prepare.sh"
. "$root/tests/support/counts.sh"

usage() {
  sed -n '2,17s/^# \{0,1\}//p' "$0"
}

# explain <log>: what failed in a suite, and the end of its output.
explain() {
  sed -n '/failed tests:/,/^$/p' "$1" | sed -n 's/^ *- [^:]*:/      failed: /p'
  unfinished=$(awk '/^- / && !open { name = substr($0, 3); open = 1 } /^  -> [0-9]+ check/ { open = 0 } END { if (open) print name }' "$1")
  [ -z "$unfinished" ] || say "      stopped in: $unfinished"
  grep -aE '^!!|Sanitizer:|runtime error:' "$1" | head -n 50 | sed 's/^/      | /'
  say "      the end of its output ($1):"
  tail -n 25 "$1" | sed 's/^/      | /'
}

# report <suite> <CTest's result> <seconds>: prints its count, skipped tests and failures. Leaves the count in <suite>.count.
report() {
  case $2 in
    Passed | Skipped) status=0 ;;
    *) status=1; printf '\nCTest: %s\n' "$2" >>"$logs/$1.log" ;;
  esac
  counted=$(count_tests "$logs/$1.log" "$status")
  say "$counted" | head -n 1 >"$logs/$1.count"
  printf '  %-26s ' "$1"
  say "$counted" | sed "1{s/, 0 failed//; s/, 0 skipped//; s/failed/FAILED/; s/\$/ ($3 s)/;}"
  add_counts <"$logs/$1.count" >/dev/null || explain "$logs/$1.log"
}

# select_suites <option>...: runs CTest on the selected suites.
select_suites() {
  env -u CTEST_OUTPUT_ON_FAILURE -u CLICOLOR_FORCE ctest --test-dir "$root/build/$preset" --no-tests=ignore \
    ${label:+-L "^$label\$"} ${named:+-R "^($(printf %s "${named# }" | tr ' ' '|'))\$"} "$@"
}

# run_suites <option>...: runs them, and reports each one as it ends.
run_suites() {
  select_suites "$@" 2>&1 | tee -a "$logs/ctest.txt" \
    | sed -unE 's|^ *[0-9]+/[0-9]+ Test +#[0-9]+: ([^ ]+) [.* ]*(.*[^ ]) +([0-9]+)\.[0-9]+ sec$|\1 \3 \2|p' \
    | while read -r suite seconds result; do
      report "$suite" "$result" "$seconds"
    done
}

# column <number>: that column of suites.txt for the selected suites, without duplicates.
column() {
  say "$suites" | awk -v number="$1" 'NR == FNR { selected[$1]; next } $1 in selected { print $number }' - "$table" | sort -u
}

kind=dev
label=quick
instrumented=
generation=
list_only=
build_only=
all=
named=
for argument in "$@"; do
  case $argument in
    --all) all=yes ;;
    --release | --gcc) kind=${argument#--} ;;
    --sanitize | --races) kind=${argument#--} label=${argument#--} instrumented=yes ;;
    --caf1) generation=-caf1 ;;
    --short) export KOMMANDER_SHORT=1 KOMMANDER_FEW_SEEDS=1 ;;
    --build) build_only=yes ;;
    --list) list_only=yes ;;
    --help | -h) usage; exit 0 ;;
    -*) usage >&2; die "Unknown option: $argument" ;;
    *) named="$named $argument" ;;
  esac
done
[ -z "$all" ] || [ -z "$named" ] || die "--all selects every suite. Leave out either --all or the names:$named"
[ -z "$all$named" ] || label=
preset=$kind$generation
second_caf=
if [ "$*" = --all ] && has_caf1; then
  second_caf=$CAF_ROOT
fi

needed=$test_packages
[ -z "$instrumented" ] || needed="$needed $sanitizer_packages"
require_toolchain
install_packages "$needed"
configure "$preset"
table="$root/build/$preset/suites.txt"
if [ -n "$list_only" ]; then
  awk '{ printf "%-28s %s\n", $1, $2 }' "$table"
  exit 0
fi
suites=$(select_suites --show-only | sed -n 's/^ *Test *#[0-9]*: //p')
for suite in $named; do
  say "$suites" | grep -qxF -- "$suite" || die "There is no suite \"$suite\". sh tests/run.sh --list shows all suites."
done
[ -n "$suites" ] || die "CTest found no suites in build/$preset."
install_packages "$(column 5 | tr ',\n' '  ')"
# shellcheck disable=SC2046  # a list of words
build "$preset" $(column 4)
[ -z "$build_only" ] || exit 0

logs="$root/build/$preset/test-logs"
mkdir -p "$logs"
rm -f "$logs"/*.count "$logs"/*.failures "$logs/ctest.txt"
say "Running in build/$preset"
if [ -z "$instrumented" ]; then
  # Real-time suites mostly wait, so the computing suites run beside them at a lower priority.
  export KOMMANDER_COMPUTING_NICENESS=5
  run_suites --parallel $((2 * ($(nproc) + 2)))
else
  export TSAN_OPTIONS="suppressions=$root/tests/support/races/suppressions.txt"
  export ASAN_OPTIONS="detect_stack_use_after_return=1:check_initialization_order=1:max_allocation_size_mb=4096"
  ASAN_OPTIONS="$ASAN_OPTIONS:allocator_release_to_os_interval_ms=-1" # returned pages would be faulted in again
  # Recording allocation stacks is slow, so only named suites get them in full. With fewer than 2 frames, ASan reports no leaks.
  [ -n "$named" ] || ASAN_OPTIONS="$ASAN_OPTIONS:malloc_context_size=2"
  [ -z "$label" ] || export KOMMANDER_FEW_SEEDS=1 # --all and named suites run all seeds
  export UBSAN_OPTIONS="print_stacktrace=1"
  # Instrumented real-time suites saturate the CPUs. A simulation beside them would time out.
  run_suites -L real_time --parallel "$(nproc)"
  run_suites -L computing --parallel $(($(nproc) + 2))
fi

counts="$logs/counts.txt"
: >"$counts"
failed_suites=
for suite in $suites; do
  if [ ! -s "$logs/$suite.count" ]; then
    : >"$logs/$suite.log"
    report "$suite" "no result; see $logs/ctest.txt" 0
  fi
  tee -a "$counts" <"$logs/$suite.count" | add_counts >/dev/null || failed_suites="$failed_suites $suite"
done
if [ "$label" = quick ]; then
  say "Left out: the extended tier, which sh tests/run.sh --all adds."
  awk '$2 ~ /extended/ { names[$3] = names[$3] " " $1 } END { for (group in names) print group "/:" names[group] }' "$table" \
    | sort | fold -s -w 110 | sed 's/^/  /; /:/!s/^/    /'
fi
options=${generation:+--caf1 }${KOMMANDER_SHORT:+--short }
[ "$kind" = dev ] || options="--$kind $options"
[ -z "$failed_suites" ] || say "Failed suites:$failed_suites. Run one again with: sh tests/run.sh ${options}NAME"
if [ -n "$second_caf" ]; then
  run_counted "$counts" env CAF_ROOT="$second_caf" sh "$0" --caf1 --all
  say "With both generations of CAF:"
elif [ "$*" = --all ]; then
  say "Not tested with CAF 1.x: CAF_ROOT does not name an installation of it."
fi
add_counts <"$counts"

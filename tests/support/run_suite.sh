#!/bin/sh
# CTest starts every suite through this script: run_suite.sh <log directory>/<suite> <real_time | computing> <command>...
# It copies the output to <suite>.log, and fails the suite if a sanitizer reported an error in any of its processes.
set -u
stem=$1
niceness=0
[ "$2" = real_time ] || niceness=${KOMMANDER_COMPUTING_NICENESS:-0}
shift 2
if [ -n "${KOMMANDER_SHORT:-}" ] && [ -n "${KOMMANDER_LONG_TESTS:-}" ]; then # tiers.cmake lists them
  set -- "$@" -T "$KOMMANDER_LONG_TESTS"
fi
mkdir -p "${stem%/*}"
rm -f "$stem".report.*

# Each process writes its own report file, because a test may ignore a server's output and exit status.
export ASAN_OPTIONS="${ASAN_OPTIONS:-}:log_path=$stem.report" TSAN_OPTIONS="${TSAN_OPTIONS:-}:log_path=$stem.report"
export UBSAN_OPTIONS="${UBSAN_OPTIONS:-}:log_path=$stem.report"

# POSIX sh has no pipefail, so the exit status leaves the pipeline through descriptor 3.
exec 4>&1
status=$({ { nice -n "$niceness" "$@" 3>&- 4>&-; echo $? >&3; } 2>&1 | tee "$stem.log" >&4; } 3>&1)
if grep -qs '^SUMMARY: ' "$stem".report.*; then
  cat "$stem".report.* | tee -a "$stem.log"
  exit 1
fi
exit "${status:-1}"

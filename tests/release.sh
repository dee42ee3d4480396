#!/bin/sh
# The release checks that do not fit into .ci/run. Together they take many hours, and need an idle machine.
#
#   sh tests/release.sh            runs all checks
#   sh tests/release.sh CHECK...   runs only these:
#
#   optimized   every suite in the release build with all seeds and long tests, and lintian on all its packages
#   sanitize    every suite with ASan and UBSan
#   races       every suite with TSan
#   fuzz        an hour of fuzzing
#   seeds       100,000 fresh seeds in the simulator
#   soak        an hour of each soak test; needs root and 30 GB in TMPDIR
#   upgrade     the upgrade from the programs of the previous release; needs the git history
#   caf1        every suite, ASan and the fuzzers with the CAF 1.x in CAF_ROOT
#
# The last line counts checks. The exit status is 0 if all have passed.
set -u
root=$(cd "$(dirname "$0")/.." && pwd) || exit 1
. "$root/cmake/prepare.sh"
all_checks="optimized sanitize races fuzz seeds soak upgrade caf1"

check_optimized() {
  sh tests/run.sh --release --all || return
  cd build/release && cpack && lintian --allow-root --fail-on error,warning packages/*.deb
}

check_sanitize() {
  sh tests/run.sh --sanitize --all
}

check_races() {
  sh tests/run.sh --races --all
}

check_fuzz() {
  sh tests/fuzz/run.sh 3600
}

check_seeds() {
  install_packages "$test_packages"
  tests/sim/run --seeds 100000 --ticks 6000
}

check_soak() {
  sh tests/run.sh --release soak soak_durable || return
  KOMMANDER_SOAK_SECONDS=3600 KOMMANDER_SOAK_FILES=/usr build/release/tests/process/soak/test-soak -n -v 4 -s soak || return
  KOMMANDER_SOAK_SECONDS=3600 build/release/tests/process/soak/test-soak_durable -n -v 4 -s soak_durable
}

check_upgrade() {
  sh tests/process/upgrade/from_previous.sh
}

check_caf1() {
  sh tests/run.sh --caf1 --release --all || return
  sh tests/run.sh --caf1 --sanitize --all || return
  sh tests/fuzz/run.sh --caf1 600
}

case "$*" in
  --help | -h) sed -n '2,16s/^# \{0,1\}//p' "$0"; exit 0 ;;
esac
checks=${*:-$all_checks}
for check in $checks; do
  case " $all_checks " in
    *" $check "*) ;;
    *) die "There is no check \"$check\". Choose from: $all_checks" ;;
  esac
  if [ "$check" = caf1 ] && ! has_caf1; then # fail now, not hours later
    die "CAF_ROOT is \"${CAF_ROOT:-}\", but the check caf1 needs an installation of CAF 1.x. Set it, or name the other checks."
  fi
done

export KOMMANDER_WERROR=ON
unset KOMMANDER_SHORT KOMMANDER_FEW_SEEDS # these checks run what CI leaves out
passed=0
failed=0
failed_checks=
for check in $checks; do
  say "Release check: $check"
  if (cd "$root" && "check_$check"); then
    passed=$((passed + 1))
  else
    failed=$((failed + 1))
    failed_checks="$failed_checks $check"
  fi
done
[ -z "$failed_checks" ] || say "Failed checks:$failed_checks"
say "$passed passed, $failed failed"
[ "$failed" -eq 0 ]

#!/bin/sh
# Tests the upgrade from release 0.10.0 with that release's own programs: see previous_release_test.cpp.
#
#   sh tests/process/upgrade/from_previous.sh              builds them from the git history, in build/previous
#   sh tests/process/upgrade/from_previous.sh DIRECTORY    takes them from this directory
set -eu
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/cmake/prepare.sh"
commit=389a85a0
programs="kommander-server kommanderctl bank stalled-bank"

build_previous() (
  checkout=$root root=$root/build/previous/$commit
  if [ ! -d "$root" ]; then
    git -C "$checkout" cat-file -e $commit || die "This checkout lacks commit $commit. Fetch the full history."
    mkdir -p "$root.new"
    git -C "$checkout" archive $commit | tar -x -C "$root.new"
    say 'kommander_example(stalled-bank durable/stalled_bank.cpp COLD)
      target_include_directories(stalled-bank PRIVATE ..)' >>"$root.new/examples/CMakeLists.txt"
    mv "$root.new" "$root"
  fi
  cp -p "$checkout/tests/process/upgrade/stalled_bank.cpp" "$root/examples/durable"
  install_packages g++-12 # the compiler of that release
  configure release -DKOMMANDER_TESTS=OFF -DCMAKE_CXX_COMPILER=g++-12
  # shellcheck disable=SC2086  # a list of words
  build release $programs
)

install_packages "$test_packages"
[ $# -gt 0 ] || build_previous
previous=$(cd "${1:-$root/build/previous/$commit/build/release/examples}" && pwd)
for program in $programs; do
  [ -x "$previous/$program" ] || die "$previous lacks $program. Without a directory, this script builds it."
done
configure dev
build dev test-upgrade bank
KOMMANDER_PREVIOUS=$previous "$root/build/dev/tests/process/upgrade/test-upgrade" -n -v 4 -r 900 -s previous_release

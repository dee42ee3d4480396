#!/bin/sh
# Tests the upgrade from release 0.11.0 with that release's own programs: see previous_release_test.cpp.
#
#   sh tests/process/upgrade/from_previous.sh              builds them from the git history, in build/previous
#   sh tests/process/upgrade/from_previous.sh DIRECTORY    takes them from this directory
set -eu
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/cmake/prepare.sh"
commit=38a9a8c1
programs="kommander-server kommanderctl bank shop"

build_previous() (
  checkout=$root root=$root/build/previous/$commit
  if [ ! -d "$root" ]; then
    git -C "$checkout" cat-file -e $commit || die "This checkout lacks commit $commit. Fetch the full history."
    mkdir -p "$root.new"
    git -C "$checkout" archive $commit | tar -x -C "$root.new"
    mv "$root.new" "$root"
  fi
  configure dev -DKOMMANDER_TESTS=OFF
  # shellcheck disable=SC2086  # a list of words
  build dev $programs
)

install_packages "$test_packages"
[ $# -gt 0 ] || build_previous
previous=$(cd "${1:-$root/build/previous/$commit/build/dev/examples}" && pwd)
for program in $programs; do
  [ -x "$previous/$program" ] || die "$previous lacks $program. Without a directory, this script builds it."
done
configure dev
build dev test-upgrade bank shop
KOMMANDER_PREVIOUS=$previous "$root/build/dev/tests/process/upgrade/test-upgrade" -n -v 4 -r 900 -s previous_release

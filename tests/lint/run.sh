#!/bin/sh
# Lints the new files of the checkout. `sh tests/lint/run.sh --help` shows the options.
set -u
root=$(cd "$(dirname "$0")/../.." && pwd) || exit 1
. "$root/cmake/prepare.sh"

install_packages "git python3"
exec python3 "$root/tests/lint/run.py" "$@"

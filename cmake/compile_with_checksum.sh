#!/bin/sh
# Runs a compiler's command. If it makes a precompiled header, writes the header's checksum to HEADER.sum. ccache reads that
# file instead of 200 MB for each source file.
header=
for argument in "$@"; do
  case $argument in
    *.gch) header=$argument ;;
  esac
done
[ -n "$header" ] || exec "$@"

# GCC recognizes a precompiled file with `#pragma once` by its bytes, comments included. So ccache must compare the files
# (depend mode), not the preprocessor's output. The namespace excludes results that were stored without this mode.
export CCACHE_DEPEND=1 CCACHE_NAMESPACE=precompiled
# ccache would take an earlier header for an input, and find no result.
rm -f "$header" "$header.sum"
"$@" && md5sum <"$header" >"$header.sum"

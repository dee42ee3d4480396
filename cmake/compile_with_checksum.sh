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
rm -f "$header.sum"
"$@" && md5sum <"$header" >"$header.sum"

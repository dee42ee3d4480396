#!/bin/sh
# Keeps a directory up to date with some files of the mounted Secret, so that the server need not mount the keys of all nodes.
# The pods of a StatefulSet cannot differ in their Secrets, and Kubernetes never updates a file that is mounted with subPath.
#   sh copy-files.sh FROM TO NAME...
from=$1 to=$2
shift 2
staging=$to/.staging

# Copies all changed files before it renames any, so that a certificate and its key change together.
update() {
  for name in "$@"; do
    if [ ! -e "$from/$name" ]; then
      rm -f "$to/$name" # the server reports a missing file
    elif ! cmp -s "$from/$name" "$to/$name"; then
      cp -f "$from/$name" "$staging/$name" || return
    fi
  done
  set -- "$staging"/*
  [ ! -e "$1" ] || mv -fv "$@" "$to"
}

trap 'exit 0' TERM # the first process of a container would ignore it
mkdir -p "$staging" || exit
while true; do
  rm -f "$staging"/* # a failed copy may be incomplete
  update "$@" && touch "$to/.ready"
  sleep 2 &
  wait $!
done

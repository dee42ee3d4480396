#!/bin/sh
# Runs the chart's copy-files.sh on a directory that changes as a mounted Secret does. Needs no Kubernetes.
set -eu
export LC_ALL=C
script=$(cd "$(dirname "$0")/../../.." && pwd)/examples/server/deploy/chart/copy-files.sh
work=$(mktemp -d)
copier=
trap '[ -z "$copier" ] || kill "$copier"; rm -rf "$work"' EXIT
cd "$work"
mkdir secret node bin

fail() {
  echo "FAIL: $*"
  cat log
  exit 1
}

eventually() {
  for _ in $(seq 600); do
    if "$@"; then return; fi
    sleep 0.1
  done
  fail "$*"
}

# publish <version> <name>...: like the kubelet, fills a new directory, and then swaps the link ..data.
publish() {
  version=$1
  shift
  former=$(readlink secret/..data || true)
  mkdir "secret/..$version"
  for name in "$@"; do
    echo "$version" >"secret/..$version/$name"
    chmod 440 "secret/..$version/$name"
    [ -L "secret/$name" ] || ln -s "..data/$name" "secret/$name"
  done
  ln -s "..$version" secret/..data_tmp
  mv -T secret/..data_tmp secret/..data
  [ -z "$former" ] || rm -rf "secret/$former"
}

start() {
  PATH=$work/bin:$PATH sh "$script" secret node a-1.pem a-1.key credentials >>log 2>&1 &
  copier=$!
}

stop() {
  kill "$copier"
  wait "$copier" || fail "SIGTERM ends the script with the status $?"
  copier=
}

# has <NAME:VERSION>...: the server has exactly these files.
has() { [ "$(cd node && grep -s '' -- * | xargs)" = "$*" ]; }

others="a-0.key a-10.key a-1.client.key jobs.client.key"
# shellcheck disable=SC2086  # a list of words
update() { publish "$@" $others; }

update 1 a-1.pem a-1.key credentials
start
eventually test -e node/.ready
has a-1.key:1 a-1.pem:1 credentials:1 || fail "ready with other files than those of the node"
[ -z "$(find node -type l -o -type f -size +0 -perm /007)" ] || fail "a file is a link, or open to other users"

update 2 a-1.pem a-1.key credentials
eventually has a-1.key:2 a-1.pem:2 credentials:2

# A missing key must not delay a revocation.
update 3 a-1.pem credentials
eventually has a-1.pem:3 credentials:3
stop

# On a full volume, the server keeps all its former files, and gets no part of a new one.
cat >bin/cp <<'END'
#!/bin/sh
echo part >"$3"
[ "${3##*/}" != credentials ] || { touch failed; exit 1; }
END
chmod +x bin/cp
update 4 a-1.pem a-1.key credentials
start
eventually test -e failed
stop
has a-1.pem:3 credentials:3 || fail "a failed copy has reached the server"

rm bin/cp
start
eventually has a-1.key:4 a-1.pem:4 credentials:4
stop
echo PASS

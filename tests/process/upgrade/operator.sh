# The commands of an operator and of clients, for previous_release_test.cpp. Bash loads this file in a cluster's scratch
# directory, with the nodes' URLs in the array `urls`.
set -eEo pipefail
trap 'echo "failed in line $LINENO: $BASH_COMMAND" >&2' ERR
export no_proxy='*'
touch old.conf new.conf curl.conf

# kommanderctl of each release
old() { KOMMANDER_CONFIG=$(realpath old.conf) "$KOMMANDER_PREVIOUS/kommanderctl" "$@"; }
new() { KOMMANDER_CONFIG=$(realpath new.conf) kommanderctl "$@"; }

http() { curl -sS --fail-with-body -K curl.conf "${urls[${node:-0}]}$1" "${@:2}"; }
await() { for _ in {1..175}; do ! "$@" || return 0; sleep 0.2; done; false; }
fails() { if "$@" 2>&1; then false; fi; }
says() { tee -a /dev/stderr | tr -s ' \n' ' ' | grep -F -- "$1" >/dev/null; }
prints() { [ "$("${@:2}" | tee -a /dev/stderr)" = "$1" ]; }
has_format() { new status --json | jq -e ".format == $1"; }
reports() { { new health || true; } | says "$1"; }

# load NAME COMMAND...: until the file `stop` exists, runs the command with 1, 2, ..., each until it succeeds.
load() {
  for ((i = 1; ; ++i)); do
    until "${@:2}" $i; do sleep 0.1; done
    echo $i >>$1.acknowledged
    [ ! -e stop ] || return 0
  done
}

await_progress() {
  for name; do
    touch $name.acknowledged
    await grep -qx $(($(wc -l <$name.acknowledged) + 3)) $name.acknowledged
  done
}

# -- the key-value store -------------------------------------------------------------------------------------------------

init_secure_cluster() {
  old init trial n1@$1 n2@$1 n3@$1
  admin=trial/clients/admin
  ln -sf $admin/kommanderctl.conf old.conf
  ln -sf $admin/kommanderctl.conf new.conf
  printf 'cacert trial/authority.pem\noauth2-bearer %s\n' "$(cat $admin/token)" >curl.conf
}

fill_store() {
  old put order first --idempotency-key order-1 --json | jq -er .revision >revision
  old put order second
  for i in {1..20}; do http /v1/kv/users$i/name -X PUT -d $i; done
  old list users --json >users
  http '/v1/kv/leased/long?ttl=3600' -X PUT -d held | jq -er .lease >lease
}

check_store() {
  for ctl in old new; do
    $ctl put order first --idempotency-key order-1 --json | jq -er .revision | diff revision -
    prints second $ctl get order
    $ctl list users --json | diff users -
    $ctl status
    $ctl check
  done
  http /v1/leases/$(cat lease) -X PUT
  prints held new get leased/long
  http /v1/leases/$(cat lease) -X DELETE
  prints '' new list leased/long
}

# propose_counted CLIENT SEQUENCE: the store rejects the payload when it applies the entry, and the session keeps that result.
propose_counted() {
  http /v1/propose -H 'Content-Type: application/json' \
    -d "{\"key\": \"counted\", \"payload\": \"x\", \"client\": $1, \"sequence\": $2}" | tee -a /dev/stderr || true
}
index_of_counted() { propose_counted "$@" | jq -e '.index | select(. > 0)'; }

check_counted_session() {
  await prints "$(cat counted)" index_of_counted 7 1
  test "$(index_of_counted 7 2)" -gt "$(cat counted)"
  propose_counted 8 1 | says session_expired
}

# The previous kommanderctl cannot verify sessions of format 3.
check_old_backup_fails() {
  fails old backup create unverified
  for ctl in old new; do fails $ctl backup check unverified; done
  fails new backup restore unverified --node-name n1 --initial-members n1@127.0.0.1:7100 --data-dir unrestored
}

put_once() { $1 put load-$1-$2/key x --if-absent --idempotency-key $2; }
acknowledged_keys() { for ctl in old new; do sed "s|.*|load-$ctl-&/key|" $ctl.acknowledged; done | sort; }
has_each_key_once() { grep '^{' $1 | jq -r '.key // empty' | sort | diff - <(acknowledged_keys); }

# watch CTL FILE OPTION...: replaces the shell, so that it ends with the test.
watch() {
  [ $1 = new ] || PATH=$KOMMANDER_PREVIOUS:$PATH
  KOMMANDER_CONFIG=$(realpath $1.conf) exec kommanderctl watch load --json "${@:3}" >$2
}

# -- the bank ------------------------------------------------------------------------------------------------------------

send() { http /v1/actors/account/$1 -d "$2" ${3:+-H "Idempotency-Key: $3"} | jq -c '.response // .'; }
has_funds() { prints "{\"available\":$2,\"reserved\":${3:-0}}" send $1/get_funds; }
open_work() { http /v1/actors | jq -r '.types[0] | "\(.outbox) messages, \(.timers) timers, \(.effects) effects, \(.dead_letters) dead"'; }
deposit_once() { node=$((RANDOM % 3)) prints $1 send saver/deposit '{"cents": 1}' $1; }
effect_ids() { { grep -ho "^$1 .* to $2:" n?/output || true; } | cut -d ' ' -f 2,4 | sort -u; }
count_effects() { effect_ids "$@" | wc -l; }

# Every request has an idempotency key, so a second run must get the same responses and change nothing.
send_orders() {
  await prints 1000 send ann/deposit '{"cents": 1000}' wage
  prints 7 send hanging/deposit '{"cents": 7}' gift
  for i in {1..16}; do
    prints $((1000 - 10 * i)) send ann/transfer "{\"to\": \"payee-$((i % 8))\", \"cents\": 10}" transfer-$i
  done
  prints 839 send ann/reserve '{"id": "overdue", "cents": 1, "lasts": 1}' overdue
  prints 819 send ann/reserve '{"id": "soon", "cents": 20, "lasts": 20000}' soon
  prints 519 send ann/reserve '{"id": "later", "cents": 300, "lasts": 3600000}' later
}

check_orders_are_open() {
  await prints '16 messages, 3 timers, 2 effects, 0 dead' open_work
  await prints 2 count_effects attempt '.*'
  effect_ids attempt '.*' >attempts
  has_funds ann 519 321
}

# A timer that fired twice would fail, and remain.
check_orders_are_done() {
  await prints '0 messages, 1 timers, 0 effects, 0 dead' open_work
  send_orders
  fails send ann/deposit '{"cents": 1}' wage | says key_conflict
  has_funds ann 540 300
  has_funds hanging 7
  for i in {0..7}; do has_funds payee-$i 20; done
  effect_ids mail '.*' | diff attempts -

  send ann/capture '{"id": "later", "to": "payee-0"}' # cancels an old timer, and continues an old channel
  await prints '0 messages, 0 timers, 0 effects, 0 dead' open_work
  has_funds payee-0 320
  for ctl in old new; do $ctl actor show account ann | says '"balance": 540'; done
  new check
}

# After `bank --load` and `deposit_once` have ended.
check_books() {
  await prints '0 messages, 0 timers, 0 effects, 0 dead' open_work
  for i in {0..49}; do send customer-$i/get_funds; done | prints 5000000 jq -s 'map(.available) | add'
  deposits=$(wc -l <saver.acknowledged)
  deposit_once 1
  has_funds saver $deposits
  prints $deposits count_effects mail saver
  new check
}

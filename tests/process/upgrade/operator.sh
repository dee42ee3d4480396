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

# index_in_session SEQUENCE: the store rejects the payload when it applies the entry, and the session keeps that result.
index_in_session() {
  { http /v1/propose -H 'Content-Type: application/json' \
    -d "{\"key\": \"session\", \"payload\": \"x\", \"client\": 7, \"sequence\": $1}" || true; } |
    tee -a /dev/stderr | jq -e '.index | select(. > 0)'
}

open_session() {
  date +%s%6N >sequence
  await index_in_session $(cat sequence) >index
}

check_session() {
  await prints $(tail -n 1 index) index_in_session $(cat sequence)
  test "$(index_in_session $(($(cat sequence) + 1)))" -gt $(tail -n 1 index)
}

put_once() { $1 put load-$1-$2/key x --if-absent --idempotency-key $2; }
acknowledged_keys() { for ctl in old new; do sed "s|.*|load-$ctl-&/key|" $ctl.acknowledged; done | sort; }
has_each_key_once() { grep '^{' $1 | jq -r '.key // empty' | sort | diff - <(acknowledged_keys); }

# watch CTL FILE OPTION...: replaces the shell, so that it ends with the test.
watch() {
  [ $1 = new ] || PATH=$KOMMANDER_PREVIOUS:$PATH
  KOMMANDER_CONFIG=$(realpath $1.conf) exec kommanderctl watch load --json "${@:3}" >$2
}

# -- durable actors ------------------------------------------------------------------------------------------------------

# send ACTOR/MESSAGE JSON [KEY]: any node may be down, so each call takes a random one.
send() { node=$((RANDOM % 3)) http /v1/actors/$1 -d "${2:-}" ${3:+-H "Idempotency-Key: $3"} | jq -c '.response // .'; }
responds() { prints "$1" send "${@:2}"; }
open_work() { http /v1/actors | jq -r '[.types[] | .outbox, .timers, .effects, .dead_letters, .asks, .promises] | add'; }

# -- the bank ------------------------------------------------------------------------------------------------------------

capital=1000000
has_funds() { responds "{\"available\":$2,\"reserved\":${3:-0}}" account/$1/get_funds; }

open_accounts() {
  await responds $capital account/payer/deposit "{\"cents\": $capital}" capital
  await responds $capital account/lender/deposit "{\"cents\": $capital}" capital
  await send account/lender/reserve '{"id": "kept", "cents": 5, "lasts": 3600000}' kept
}

# The balance in each response shows a request that was lost or repeated at once.
deposit_once() { responds $1 account/saver/deposit '{"cents": 1}' $1; }

# A transaction pays 1 cent, and a message 10. A timer returns a reservation, some seconds and perhaps a release later.
pay_once() {
  local payee=payee-$(($1 % 8)) rest=$((capital - 11 * $1))
  responds $((rest + 10)) account/payer/transfer "{\"to\": \"$payee\", \"cents\": 1}" transfer-$1 &&
    responds $rest account/payer/reserve "{\"id\": \"$1\", \"cents\": 10, \"lasts\": 3600000}" reserve-$1 &&
    send account/payer/capture "{\"id\": \"$1\", \"to\": \"$payee\"}" capture-$1 &&
    send account/lender/reserve "{\"id\": \"$1\", \"cents\": 1, \"lasts\": 5000}" loan-$1
}

check_old_tool() {
  await old status
  await old actor types
  await old actor list account | says saver
  await old actor show account saver | says '"balance":'
  await old actor send account visitor deposit '{"cents": 3}' --idempotency-key visit | says 3
}

# After the load has ended. A timer that fired twice would fail, and remain.
check_books() {
  await has_funds lender $((capital - 5)) 5
  await send account/lender/capture '{"id": "kept", "to": "heir"}' capture # cancels a timer of the previous release
  await prints 0 open_work
  has_funds heir 5
  for i in {0..49}; do send account/customer-$i/get_funds; done | prints 5000000 jq -s 'map(.available) | add'
  deposit_once 1
  pay_once 1
  fails send account/saver/deposit '{"cents": 2}' 1 | says key_conflict
  has_funds saver $(wc -l <deposits.acknowledged)
  payments=$(wc -l <payments.acknowledged)
  has_funds payer $((capital - 11 * payments))
  for i in {0..7}; do has_funds payee-$i $((11 * ((payments + (8 - i) % 8) / 8))); done
  for ctl in old new; do $ctl check; done
}

# An effect may run again, but keeps its id.
check_mails() { grep -ho '^mail .* to saver:' n?/output | sort -u | prints $(wc -l <deposits.acknowledged) wc -l; }

# -- the shop ------------------------------------------------------------------------------------------------------------

pieces=100000
placement() { echo "{\"article\": \"tea\", \"pieces\": 1, \"card\": \"visa\", \"timeout_seconds\": $1}"; }
place() { send "order/$1/place?wait_ms=$3" "$(placement $2)" place; }
ends_as() { place $1 $2 10000 | jq -e ".now == \"$3\""; }

# The order `patient` stays open through the whole upgrade.
open_shop() {
  await send stock/tea/fill "{\"pieces\": $pieces, \"cents_each\": 50}" fill
  await place patient 3600 0
}

# Each order is a workflow with an ask. One is approved and charged. A timer cancels the other, and a message returns its goods.
order_once() {
  place paid-$1 3600 0 && place unpaid-$1 2 0 && responds 50 order/paid-$1/get_price && send order/paid-$1/approve '' approve
}

check_old_queries() {
  await old actor find order by_phase unapproved | says patient
  await old actor show order patient | says promises
}

# check_orders PROVIDER
check_orders() {
  await send order/patient/approve '' approve
  await ends_as patient 3600 delivered
  await prints 0 open_work
  orders=$(wc -l <orders.acknowledged)
  for i in $(seq $orders); do
    ends_as paid-$i 3600 delivered
    ends_as unpaid-$i 2 cancelled
  done
  responds $((pieces - orders - 1)) stock/tea/get_pieces
  curl -sS $1/books | prints "$((orders + 1)) [50]" jq -r '"\(length) \([.[]] | unique)"'
  for ctl in old new; do $ctl check; done
}

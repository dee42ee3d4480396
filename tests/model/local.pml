/* Local delivery (docs/internals/durable-processor.md) beside the channel of the same two actors. docs/internals/models.md maps each action to the
 * code.
 *
 * The sender sends three messages, one or two per run. At any time, and any number of times, the open batch is sealed,
 * the uncommitted batches are discarded, the local inputs are dropped, or a queued input overtakes another. batches.pml
 * shows that a batch is either committed or discarded, and channel.pml that a push from before the removal of a receipt
 * is not fresh. */
#ifndef BUG
#define BUG 0
#endif

mtype = { OVERTAKES_OUTBOX, OVERTAKES_UNCOMMITTED, ELIDES_ACROSS_BATCHES, ELIDES_UNHANDLED, ELIDES_ONLY_RECEIPT,
          ELISION_ERASES_OLD_RECEIPT, RUN_SURVIVES_DISCARD, LATE_INPUT_RUNS, RECEIPT_FROM_STORE }

#define MESSAGES 3
#define BIT(number) (1 << ((number) - 1))
#define UP_TO(number) ((1 << (number)) - 1)

/* The rows of both actors. A set has a bit for each message. */
typedef View {
  byte sent, handled;
  byte outbox;
  byte receipt;
  byte acknowledged; /* the highest response to a push, which leaves with the commit */
}

typedef Input {
  byte messages; /* 0: none */
  bool is_local;
  bool is_awaited; /* its sender is in the open batch */
  bool is_fresh;
  bool is_running;
}

View views[3];
#define store views[0]
#define sealed views[1] /* after the batch in flight */
#define open views[2]
bool is_in_flight;

Input inputs[2]; /* the receiver's queue */
byte late_push;  /* the network keeps one push for later */
bool is_late_push_fresh;

hidden byte i, number, result, added, run_receipt, elided;
hidden Input no_input, overtaken;

inline copy_view(to, from) {
  to.sent = from.sent;
  to.handled = from.handled;
  to.outbox = from.outbox;
  to.receipt = from.receipt;
  to.acknowledged = from.acknowledged
}

/* -- the receiver's queue -------------------------------------------------------------------------------------------- */

#define HAS_SPACE (inputs[1].messages == 0)
#define IS_PUSH(n) (inputs[n].messages != 0 && !inputs[n].is_local)

inline copy_input(to, from) {
  to.messages = from.messages;
  to.is_local = from.is_local;
  to.is_awaited = from.is_awaited;
  to.is_fresh = from.is_fresh;
  to.is_running = from.is_running
}

inline enqueue(content, locally, fresh) {
  i = (inputs[0].messages != 0);
  inputs[i].messages = content;
  inputs[i].is_local = locally;
  inputs[i].is_awaited = locally;
  inputs[i].is_fresh = fresh
}

inline dequeue() {
  copy_input(inputs[0], inputs[1]);
  copy_input(inputs[1], no_input)
}

/* A transaction that waits for messages reorders the queue. Any order must be safe. */
inline overtake() {
  copy_input(overtaken, inputs[0]);
  copy_input(inputs[0], inputs[1]);
  copy_input(inputs[1], overtaken)
}

inline drop_local_inputs() {
  do
  :: inputs[0].is_local -> dequeue()
  :: inputs[1].is_local -> copy_input(inputs[1], no_input)
  :: else -> break
  od;
  skip
}

/* -- runs ------------------------------------------------------------------------------------------------------------ */

#define IS_CHANNEL_EMPTY ((BUG == OVERTAKES_UNCOMMITTED -> store.outbox : open.outbox) == 0 || BUG == OVERTAKES_OUTBOX)

inline send() {
  added = UP_TO(open.sent + count) & ~UP_TO(open.sent);
  open.sent = open.sent + count;
  open.outbox = open.outbox | added
}

#define RECEIPT (run_receipt -> run_receipt : (BUG == RECEIPT_FROM_STORE -> store.receipt : open.receipt))

#define MAY_START(n) (inputs[n].messages != 0 && (!inputs[n].is_local || inputs[n].is_awaited || BUG == LATE_INPUT_RUNS))

/* A local input does not read the receipt. */
inline deliver_all(input) {
  result = (input.is_local -> 0 : RECEIPT);
  for (number : 1 .. limit) {
    if
    :: (input.messages & BIT(number)) && number > result && (input.is_local || input.is_fresh || result != 0) ->
       assert(number == open.handled + 1); /* once, in order, and without a gap */
       open.handled = number;
       result = number;
       run_receipt = number
    :: else
    fi
  }
  if
  :: input.is_awaited && (input.messages <= UP_TO(result) || BUG == ELIDES_UNHANDLED) -> elided = elided | input.messages
  :: !input.is_local && result > open.acknowledged -> open.acknowledged = result
  :: else
  fi
}

/* A run has one change of the receipt for all its inputs. A sealed batch keeps its rows. */
inline elide_channel_rows() {
  open.outbox = open.outbox & ~(BUG == ELIDES_ONLY_RECEIPT -> 0 : elided & ~sealed.outbox);
  open.receipt = (BUG == ELISION_ERASES_OLD_RECEIPT -> 0 : open.receipt);
  run_receipt = 0
}

inline receive() {
  run_receipt = 0;
  elided = 0;
  do
  :: inputs[0].is_running -> deliver_all(inputs[0]); dequeue()
  :: else -> break
  od;
  if
  :: elided != 0 -> elide_channel_rows()
  :: else
  fi;
  open.receipt = (run_receipt -> run_receipt : open.receipt)
}

/* -- batches --------------------------------------------------------------------------------------------------------- */

inline stop_awaiting() {
  inputs[0].is_awaited = inputs[0].is_awaited && BUG == ELIDES_ACROSS_BATCHES;
  inputs[1].is_awaited = inputs[1].is_awaited && BUG == ELIDES_ACROSS_BATCHES
}

inline seal_batch() {
  copy_view(sealed, open);
  is_in_flight = true;
  stop_awaiting()
}

/* Each message is handled or in the outbox, and the receipt covers exactly the handled ones there. So the channel can
 * take over after any commit. */
inline commit() {
  copy_view(store, sealed);
  is_in_flight = false;
  assert((UP_TO(store.handled) | store.outbox) == UP_TO(store.sent));
  assert((store.outbox & UP_TO(store.handled)) == (store.outbox & UP_TO(store.receipt)))
}

inline discard() {
  copy_view(sealed, store);
  copy_view(open, store);
  is_in_flight = false;
  if
  :: BUG != RUN_SURVIVES_DISCARD -> inputs[0].is_running = false; inputs[1].is_running = false
  :: else
  fi;
  stop_awaiting()
}

/* -- the channel's cleanup ------------------------------------------------------------------------------------------- */

#define UNACKNOWLEDGED (store.outbox & ~UP_TO(store.acknowledged))
#define MAY_REMOVE_RECEIPT (store.receipt != 0 && !(store.outbox & BIT(store.receipt)) && !IS_PUSH(0) && !IS_PUSH(1))

inline remove_envelopes() {
  for (i : 0 .. 2) {
    views[i].outbox = views[i].outbox & ~UP_TO(store.acknowledged)
  }
  skip
}

inline remove_receipt() {
  number = store.receipt;
  for (i : 0 .. 2) {
    views[i].receipt = (views[i].receipt == number -> 0 : views[i].receipt)
  }
  is_late_push_fresh = false
}

active proctype partition() {
  byte count; /* of the messages that a run sends */
  byte limit; /* the messages after this one are blocked, or the run is full */
  do
  :: atomic {
       select (count : 1 .. 2);
       if
       :: d_step { open.sent + count <= MESSAGES -> send() }
       :: d_step { open.sent + count <= MESSAGES && IS_CHANNEL_EMPTY && HAS_SPACE -> send(); enqueue(added, true, false) }
       :: inputs[0].is_running ->
          select (limit : 0 .. MESSAGES);
          d_step { receive() }
       :: else
       fi;
       count = 0;
       limit = 0
     }
  :: d_step { !inputs[0].is_running && MAY_START(0) -> inputs[0].is_running = true }
  :: d_step { !inputs[0].is_running && MAY_START(0) && MAY_START(1) -> inputs[0].is_running = true; inputs[1].is_running = true }
  :: d_step { !inputs[0].is_running && !HAS_SPACE -> overtake() }
  :: d_step { !is_in_flight -> seal_batch() }
  :: d_step { is_in_flight -> commit() }
  :: d_step { discard() }
  :: d_step { inputs[0].is_local || inputs[1].is_local -> drop_local_inputs() }
  :: d_step { UNACKNOWLEDGED && HAS_SPACE -> enqueue(UNACKNOWLEDGED, false, true) }
  :: d_step { UNACKNOWLEDGED -> late_push = UNACKNOWLEDGED; is_late_push_fresh = true }
  :: d_step { late_push && HAS_SPACE -> enqueue(late_push, false, is_late_push_fresh) }
  :: d_step { store.outbox != UNACKNOWLEDGED -> remove_envelopes() }
  :: d_step { MAY_REMOVE_RECEIPT -> remove_receipt() }
  od
}

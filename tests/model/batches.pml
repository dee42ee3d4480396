/* Commit batches of a partition processor (docs/internals/durable-processor.md). docs/internals/models.md maps each action to the code.
 *
 * A client sends requests to one actor. The state is the set of the writes that the actor has handled, and each response
 * is that state. Request n has deadline n. The client may retry or give up at any time. Two batches and an opening batch
 * may be in flight. They may be lost, reordered, or outlive their processor. receipts.pml refines the single receipt.
 *
 * Options: REQUESTS (at most 3), READS (a set: the requests that only read), OTHER_CLIENT (the last request is a read of
 * another client), OTHER_BATCHES (of other actors), TIMER (write n replaces the timer with one that is due after time n),
 * TIME_MAX, FAULTS and BUG. */
#ifndef REQUESTS
#define REQUESTS 2
#endif
#ifndef READS
#define READS 0
#endif
#ifndef OTHER_CLIENT
#define OTHER_CLIENT 0
#endif
#ifndef OTHER_BATCHES
#define OTHER_BATCHES 0
#endif
#ifndef TIMER
#define TIMER 0
#endif
#ifndef TIME_MAX
#define TIME_MAX 1
#endif
#ifndef FAULTS
#define FAULTS 1
#endif
#ifndef BUG
#define BUG 0
#endif

mtype = { NO_PREDECESSOR, IDS_ARE_COUNTED, NO_FIRST_OPENING, NO_FENCE, UNKNOWN_IS_FAILURE, READ_REPLACES_OPENING,
          PREFIX_IS_DISCARDED, OPENING_COMMITS_ALL, CACHE_SURVIVES_DISCARD, RUN_AHEAD_SURVIVES, SURVIVOR_IS_REJECTED,
          RESPONSE_BEFORE_COMMIT, DUPLICATE_BEFORE_COMMIT, READ_BEFORE_COMMIT, NO_BARRIER, READ_WITHOUT_RECEIPT,
          RETRY_IS_CERTAIN, UNKNOWN_ENDS_BY_CLOCK, MOVE_LOSES_TIME, RECEIPT_EXPIRES_EARLY, DEADLINE_NOT_CHECKED,
          TIMER_FROM_STORE, TIMER_NOT_MOVED, ANY_DEADLINE }

#define BIT(n) (1 << (n))
#define IS_FOREIGN(request) (OTHER_CLIENT && (request) == REQUESTS)
#define IS_READ(request) ((READS >> (request) & 1) || IS_FOREIGN(request))

/* A state has a bit for each request, and these. */
#define SUCCESSOR_WRITE 1
#define FIRED(timer) BIT(4 + (timer))
#define LAST_WRITE(state) ((state) & 8 -> 3 : ((state) & 4 -> 2 : (state) >> 1 & 1))

/* An input is a request, or this. */
#define DUE_ROW 4

typedef Rows {
  byte state;
  byte receipt; /* the client's highest number, or 0 */
  byte response;
  byte timer;
}

typedef Batch {
  byte id; /* 0: none */
  byte predecessor;
  bool is_opening;
  Rows rows;
  byte replaced_state; /* stands for the sizes of the records that replicas overwrite without reading */
  byte time;
  byte inputs;
  bool is_applied;
}

/* The log. */
Rows store;
byte head; /* id of the last applied batch */
byte log_time = 1;
Batch entries[3];
byte faults, other_batches;

/* The processor. */
bool is_deposed;
byte clock = 1;
byte committed_time;
byte opening;      /* id of the opening batch, or 0 if the pipeline is open */
byte last_applied; /* 0 until the first opening has ended */
Rows committed, cache;
Batch in_flight[2];
byte joined;     /* set of the inputs in the open batch */
byte at_barrier; /* set of the reads that wait for a read barrier */
byte reply[DUE_ROW + 1];
byte running; /* the input whose handler is on the pool, or 0 */
byte seen_state, seen_timer;
bool is_ahead, needs_receipt;
#define FINISHED (in_flight[0].inputs | in_flight[1].inputs | joined | at_barrier)

/* The client. */
byte current = 1;
byte attempts;         /* of the current request, that may have had an effect; 2 stands for more */
byte unknown_until[5]; /* by request: the last earlier one with an unknown outcome */
byte not_applied;      /* set of the requests that it has reported as such */
byte observed;         /* the last response */
byte observed_by;      /* its request */
byte acknowledged;     /* the writes that were committed when the current request began */

hidden Batch no_batch, next;
hidden byte new_id, slot, each;

inline copy_rows(to, from) {
  to.state = from.state;
  to.receipt = from.receipt;
  to.response = from.response;
  to.timer = from.timer
}

inline copy_batch(target, source) {
  target.id = source.id;
  target.predecessor = source.predecessor;
  target.is_opening = source.is_opening;
  copy_rows(target.rows, source.rows);
  target.replaced_state = source.replaced_state;
  target.time = source.time;
  target.inputs = source.inputs;
  target.is_applied = source.is_applied
}

/* -- the client ------------------------------------------------------------------------------------------------------ */

inline next_request(is_unknown) {
  unknown_until[current + 1] = (is_unknown -> current : unknown_until[current]);
  current++;
  attempts = 0;
  acknowledged = (current <= REQUESTS -> store.state : 0)
}

inline respond(request, value) {
  assert((value & ~store.state) == 0); /* only committed writes */
  if
  :: request == current && current <= REQUESTS ->
     assert((acknowledged & ~value) == 0); /* all earlier writes */
     observed = value;
     observed_by = (IS_FOREIGN(current) -> 0 : current);
     next_request(false)
  :: else
  fi
}

/* The only attempt is rejected, before its run or after a discard. */
inline report_not_applied() {
  assert((store.state & BIT(current)) == 0);
  not_applied = not_applied | BIT(current);
  next_request(false)
}

/* -- the log --------------------------------------------------------------------------------------------------------- */

#define HAS_FREE_SLOT (entries[2].id == 0)

inline propose() {
  next.time = clock;
  slot = (entries[0].id == 0 -> 0 : (entries[1].id == 0 -> 1 : 2));
  if
  :: !is_deposed -> copy_batch(entries[slot], next)
  :: else -> next.is_applied = (BUG == NO_FENCE) /* in a partition that the actor has left */
  fi
}

inline drop(position) {
  for (slot : position .. 1) {
    copy_batch(entries[slot], entries[slot + 1])
  }
  copy_batch(entries[2], no_batch)
}

inline write_rows(batch) {
  assert(batch.replaced_state == store.state);
  assert((store.state & ~batch.rows.state) == 0); /* no committed write is lost */
  assert((batch.rows.state & not_applied) == 0);
  /* A request with an unknown outcome takes effect before the later ones, or never. */
  assert(((batch.rows.state ^ observed) & (BIT(observed_by) - 1) & ~SUCCESSOR_WRITE) == 0);
  copy_rows(store, batch.rows)
}

inline apply(entry) {
  if
  :: entry.predecessor == head || BUG == NO_PREDECESSOR ->
     if
     :: !entry.is_opening -> write_rows(entry)
     :: else
     fi;
     head = entry.id;
     log_time = (entry.time > log_time -> entry.time : log_time);
     in_flight[0].is_applied = in_flight[0].is_applied || in_flight[0].id == head;
     in_flight[1].is_applied = in_flight[1].is_applied || in_flight[1].id == head;
     /* The last timer has fired, or is still stored. */
     each = LAST_WRITE(store.state);
     assert(!TIMER || store.timer == (store.state & FIRED(each) -> 0 : each))
  :: else
  fi
}

/* -- runs ------------------------------------------------------------------------------------------------------------ */

/* A local message may start a run ahead of the log at any time, and that run takes the other inputs too. */
#define MAY_RUN (opening == 0 && running == 0)

inline start_run(input) {
  running = input;
  seen_state = cache.state;
  is_ahead = (FINISHED != 0)
}

inline end_run() {
  running = 0;
  seen_state = 0;
  seen_timer = 0;
  is_ahead = false;
  needs_receipt = false
}

#define IS_SETTLED(n) (unknown_until[n] == 0 || IS_FOREIGN(n) || \
                       (BUG == UNKNOWN_ENDS_BY_CLOCK -> clock : committed_time) > unknown_until[n])

/* A duplicate of a finished run's input joins its original instead. */
#define MAY_ARRIVE(n) (n <= current && n <= REQUESTS && !(not_applied & BIT(n)) && \
                       (!(FINISHED & BIT(n)) || (BUG == DUPLICATE_BEFORE_COMMIT && n == cache.receipt)))

inline request_arrives(number) {
  attempts = (number == current && attempts < 2 -> attempts + 1 : attempts);
  if
  :: number == cache.receipt -> respond(number, cache.response)
  :: number < cache.receipt
  :: number > cache.receipt && number < clock && BUG != DEADLINE_NOT_CHECKED
  :: else ->
     assert((cache.state & BIT(number)) == 0); /* at most once */
     start_run(number);
     needs_receipt = !IS_READ(number) || (!IS_SETTLED(number) && BUG != READ_WITHOUT_RECEIPT)
  fi
}

/* The scanner's list may be of any age, so the run reads the row again. */
#define TIMER_ROW (BUG == TIMER_FROM_STORE -> store.timer : cache.timer)
#define IS_TIMER_DUE (TIMER_ROW != 0 && (BUG == ANY_DEADLINE -> 1 : TIMER_ROW) < clock)

inline fire_timer() {
  assert((cache.state & FIRED(seen_timer)) == 0);                      /* at most once */
  assert(seen_timer == LAST_WRITE(cache.state) && seen_timer < clock); /* not replaced, and not early */
  cache.state = cache.state | FIRED(seen_timer);
  cache.timer = 0
}

inline run_finishes() {
  assert(seen_state == cache.state); /* what the handler has read still holds */
  if
  :: running == DUE_ROW -> fire_timer()
  :: IS_READ(running)
  :: else ->
     cache.state = cache.state | BIT(running);
     cache.timer = (TIMER -> running : 0)
  fi;
  reply[running] = cache.state;
  cache.receipt = (needs_receipt -> running : cache.receipt);
  cache.response = (needs_receipt -> cache.state : cache.response);
  if
  :: needs_receipt || running == DUE_ROW || (is_ahead && BUG != READ_BEFORE_COMMIT) -> joined = joined | BIT(running)
  :: else -> at_barrier = at_barrier | BIT(running)
  fi;
  end_run()
}

inline complete(decided, is_success) {
  for (each : 1 .. DUE_ROW) {
    if
    :: is_success && (decided & BIT(each)) -> respond(each, reply[each])
    :: else
    fi;
    reply[each] = (decided & BIT(each) -> 0 : reply[each])
  }
  decided = 0
}

#define IS_EXPIRED (cache.receipt != 0 && cache.receipt == committed.receipt && \
                    cache.receipt < clock + (BUG == RECEIPT_EXPIRES_EARLY))

/* -- the pipeline ---------------------------------------------------------------------------------------------------- */

#define NAMES(batch) (batch.id == new_id || batch.predecessor == new_id)

/* Any id that is not in use is as good as a random one. */
inline choose_id() {
  new_id = 1;
  do
  :: head == new_id || last_applied == new_id || NAMES(in_flight[0]) || NAMES(in_flight[1]) ||
     NAMES(entries[0]) || NAMES(entries[1]) || NAMES(entries[2]) -> new_id++
  :: else -> break
  od
}

#define HAS_CHANGES (joined != 0 || (in_flight[0].id == 0 && cache.receipt != committed.receipt))
#define MAY_SEAL (opening == 0 && in_flight[1].id == 0 && HAS_FREE_SLOT && (HAS_CHANGES || other_batches < OTHER_BATCHES))

inline seal_batch() {
  other_batches = other_batches + !HAS_CHANGES;
  choose_id();
  copy_batch(next, no_batch);
  next.predecessor = (in_flight[0].id -> in_flight[0].id : last_applied);
  next.id = (BUG == IDS_ARE_COUNTED -> next.predecessor + 1 : new_id);
  next.replaced_state = (in_flight[0].id -> in_flight[0].rows.state : committed.state);
  copy_rows(next.rows, cache);
  propose();
  next.inputs = joined;
  joined = 0;
  slot = (in_flight[0].id != 0);
  copy_batch(in_flight[slot], next)
}

inline commit_oldest() {
  last_applied = in_flight[0].id;
  copy_rows(committed, in_flight[0].rows);
  complete(in_flight[0].inputs, true);
  copy_batch(in_flight[0], in_flight[1]);
  copy_batch(in_flight[1], no_batch)
}

inline forget_batches() {
  joined = joined | in_flight[0].inputs | in_flight[1].inputs;
  complete(joined, false);
  copy_batch(in_flight[0], no_batch);
  copy_batch(in_flight[1], no_batch)
}

/* An input that returns to its queue is like an attempt that has not arrived yet: it may run, or be rejected. */
inline discard_all() {
  each = (FINISHED & ~at_barrier) | (is_ahead || BUG == SURVIVOR_IS_REJECTED -> BIT(running) : 0);
  attempts = ((each & BIT(current)) && attempts == 1 -> 0 : attempts);
  forget_batches();
  if
  :: is_ahead && BUG != RUN_AHEAD_SURVIVES -> end_run()
  :: else
  fi;
  if
  :: BUG != CACHE_SURVIVES_DISCARD -> copy_rows(cache, committed)
  :: else
  fi
}

inline begin_opening() {
  choose_id();
  opening = new_id
}

#define IS_ATTEMPT(n) (entries[n].id == opening && entries[n].predecessor == head)
#define MAY_READ_LAST_BATCH (opening != 0 && opening != head && HAS_FREE_SLOT && !IS_ATTEMPT(0) && !IS_ATTEMPT(1))

inline read_last_batch() {
  do
  :: head != 0 && (in_flight[0].id == head || in_flight[1].id == head) && BUG != PREFIX_IS_DISCARDED -> commit_oldest()
  :: else -> break
  od;
  /* No batch of a crashed processor follows an opening. */
  assert(last_applied == 0 || last_applied == head || BUG == PREFIX_IS_DISCARDED);
  copy_batch(next, no_batch);
  next.id = opening;
  next.predecessor = head;
  next.is_opening = true;
  propose()
}

#define IS_OPENED (opening == head || (BUG == NO_FIRST_OPENING && last_applied == 0) || \
                   (BUG == READ_REPLACES_OPENING && last_applied != 0 && last_applied == head))

inline finish_opening() {
  if
  :: last_applied == 0 ->
     copy_rows(committed, store);
     copy_rows(cache, store)
  :: in_flight[0].id != 0 -> discard_all()
  :: else
  fi;
  last_applied = head;
  committed_time = log_time;
  opening = 0
}

/* -- faults ---------------------------------------------------------------------------------------------------------- */

#define MAY_FAIL (faults < FAULTS)
#define AWAITS_RESULT (opening == 0 && in_flight[0].id != 0)

/* An election, a split or a merge. The processor does not notice, but none of its entries passes the fence. */
inline depose() {
  is_deposed = true;
  for (slot : 0 .. 2) {
    copy_batch(entries[slot], no_batch)
  }
  log_time = (BUG == MOVE_LOSES_TIME -> 1 : log_time);
  store.timer = (BUG == TIMER_NOT_MOVED -> 0 : store.timer)
}

/* After a crash, the entries in flight still pass the fence. Another leader may have a slower clock. */
inline replace_processor() {
  faults = faults + !is_deposed;
  clock = (is_deposed -> log_time : clock);
  is_deposed = false;
  end_run();
  complete(at_barrier, false);
  forget_batches();
  copy_rows(committed, no_batch.rows);
  copy_rows(cache, no_batch.rows);
  committed_time = 0;
  last_applied = 0;
  begin_opening()
}

#define SEEMS_APPLIED (opening == 0 -> in_flight[0].is_applied || BUG == RESPONSE_BEFORE_COMMIT \
                                     : opening == head && BUG == OPENING_COMMITS_ALL)

active proctype cluster() {
  byte x; /* a request or an entry */
  opening = 1;
  do
  :: atomic {
       if
       :: x = 0
       :: x = 1
       :: x = 2
       fi;
       if
       :: d_step { MAY_RUN && MAY_ARRIVE(x + 1) -> x++; request_arrives(x); x = 0 }
       :: d_step { entries[x].id != 0 -> apply(entries[x]); drop(x); x = 0 }
       /* A definite failure. The next batch stays in flight. */
       :: d_step { MAY_FAIL && AWAITS_RESULT && entries[x].id == in_flight[0].id -> faults++; drop(x); discard_all(); x = 0 }
       :: else -> x = 0
       fi
     }
  :: d_step { MAY_RUN && IS_TIMER_DUE && !(FINISHED & BIT(DUE_ROW)) -> start_run(DUE_ROW); seen_timer = TIMER_ROW }
  :: d_step { running != 0 -> run_finishes() }
  :: d_step { at_barrier != 0 && (!is_deposed || BUG == NO_BARRIER) -> complete(at_barrier, true) }
  :: d_step { MAY_SEAL -> seal_batch() }
  :: d_step { in_flight[0].id != 0 && SEEMS_APPLIED -> committed_time = in_flight[0].time; commit_oldest() }
  :: d_step { MAY_READ_LAST_BATCH -> read_last_batch(); skip }
  :: d_step { opening != 0 && IS_OPENED -> finish_opening() }
  :: d_step { clock < TIME_MAX -> clock++ }
  :: d_step { !TIMER && IS_EXPIRED -> cache.receipt = 0; cache.response = 0 }

  :: d_step { current < REQUESTS -> next_request(true) }
  :: d_step { current <= REQUESTS && (attempts == 0 || (BUG == RETRY_IS_CERTAIN && last_applied == 0)) -> report_not_applied() }

  :: d_step { MAY_FAIL && AWAITS_RESULT -> faults++; begin_opening() } /* an unknown outcome, or a rejection */
  :: d_step { AWAITS_RESULT && ((is_deposed && !in_flight[0].is_applied) || BUG == UNKNOWN_IS_FAILURE) -> discard_all(); skip }
  :: d_step { MAY_FAIL && !is_deposed -> faults++; depose() }
  :: d_step { OTHER_CLIENT && is_deposed -> store.state = store.state | SUCCESSOR_WRITE }
  :: d_step { MAY_FAIL || is_deposed -> replace_processor() }
  od
}

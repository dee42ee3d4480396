/* Message streams between partitions (actors/durable/streams.md).
 *
 * Three actors live in two partitions, and two pairs of them exchange messages. Every row exists in three views: in the
 * leader's cache, in the committed store, and in a backup. batches.pml shows that a cache is either committed or discarded.
 * A time is a single bit: whether it is after the backup's cut.
 *
 * Options: FAN_OUT (one sender and two receivers, instead of the reverse), PAIRS, MESSAGES, FAULTS, INBOX, PURGE,
 * BACKPRESSURE, BACKUP and BUG. */
#ifndef PAIRS
#define PAIRS 2
#endif
#ifndef MESSAGES
#define MESSAGES 2 /* of all pairs together, at most 3 */
#endif
#ifndef FAULTS
#define FAULTS 1
#endif
#ifndef BUG
#define BUG 0
#endif

#define PUSH_BEFORE_COMMIT 1
#define PUSH_SKIPS_OLDEST 2
#define PUSH_DIVIDES_NUMBER 3
#define DUPLICATE_ACK_BEFORE_COMMIT 4
#define ACK_IGNORES_RANGE 5
#define MARK_IGNORES_SENDERS 6
#define MARK_GOES_BACK 7
#define MARKS_NOT_MOVED 8
#define MERGE_TAKES_HIGHER_MARK 9
#define OUTBOX_NOT_MOVED 10
#define NUMBERS_RESTART 11
#define LOCAL_OVERTAKES_OUTBOX 12
#define OVERTAKES_INBOX 13
#define PURGE_WITHOUT_TOMBSTONE 14
#define CONGESTION_IGNORED 15
#define CONGESTION_NOT_POLLED 16
#define PUSH_TIME_IGNORED 17
#define ACK_TIME_BEFORE_COMMIT 18
#define DUPLICATE_ACK_WITHOUT_TIME 19
#define MOVE_LOSES_TIME 20

#ifdef FAN_OUT
#define SENDER(pair) 0
#define RECEIVER(pair) (2 - (pair))
#else
#define SENDER(pair) (pair)
#define RECEIVER(pair) 2
#endif
#define SOURCE(pair) owner[SENDER(pair)]
#define TARGET(pair) owner[RECEIVER(pair)]

/* A set has one bit for each message of a pair, in the order of sending. */
#define BIT(n) (1 << (n))
#define HAS(set, n) ((set) >> (n) & 1)
#define SIZE(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2))
#define MAX(x, y) ((x) > (y) -> (x) : (y))
#define EACH_PAIR for (c : 0 .. PAIRS - 1)
#define EACH_MESSAGE for (m : 0 .. MESSAGES - 1)

typedef Pair {
  /* in the sender's partition */
  byte sent;             /* count */
  byte outbox;           /* set */
  byte purged;           /* set; those that are still in the outbox are tombstones */
  byte number[MESSAGES]; /* of the batch that sent it */
  byte last_number;      /* of the whole partition */
  /* in the receiver's partition */
  byte mark;
  byte inbox;   /* set */
  byte handled; /* set */
}

typedef Push {
  bool covers[PAIRS]; /* the ranges of senders and receivers */
  byte up_to;
  byte number[PAIRS * MESSAGES]; /* 0: not included */
  bit time;
}

typedef View {
  Pair rows[PAIRS]
}

View cache, store, backup;
bit owner[3] = {0, 0, 1};
bit clock[2], log_time[2];
bool has_batch[2];     /* the cache has uncommitted changes */
bool congested[PAIRS]; /* in the memory of the sender's leader */
byte faults;

/* One push awaits its acknowledgement. A copy of any push may arrive at any later time, and at any partition. */
mtype = {idle, pushed, accepted, acknowledged};
mtype phase = idle;
Push push, delayed;
bool has_delayed;
bit pusher, acceptor, ack_time;
bool ack_congested[PAIRS];

hidden byte c, m, highest, step, is_duplicate, is_blocked;

/* -- properties ------------------------------------------------------------------------------------------------------ */

#define RECEIVED(rows) (rows.inbox | rows.handled)

inline check(view) {
  EACH_PAIR {
    /* Nothing is lost or invented. */
    assert((view.rows[c].outbox | view.rows[c].purged | RECEIVED(view.rows[c])) == BIT(view.rows[c].sent) - 1);
    /* The mark will suppress exactly the duplicates, and no future message. */
    assert(view.rows[c].mark <= view.rows[c].last_number);
    EACH_MESSAGE {
      assert(!HAS(view.rows[c].outbox & ~view.rows[c].purged, m) || HAS(RECEIVED(view.rows[c]), m) == (view.rows[c].number[m] <= view.rows[c].mark))
    }
#ifdef BACKPRESSURE
    assert(SIZE(view.rows[c].inbox) <= 1 + faults)
#endif
  }
}

inline handle(pair, message) {
  assert(cache.rows[pair].handled < BIT(message)); /* once, and in order */
  cache.rows[pair].handled = cache.rows[pair].handled | BIT(message)
}

/* -- batches --------------------------------------------------------------------------------------------------------- */

inline copy_rows(to, from, partition) {
  EACH_PAIR {
    if
    :: SOURCE(c) == partition ->
       to.rows[c].sent = from.rows[c].sent;
       to.rows[c].outbox = from.rows[c].outbox;
       to.rows[c].purged = from.rows[c].purged;
       to.rows[c].last_number = from.rows[c].last_number;
       EACH_MESSAGE { to.rows[c].number[m] = from.rows[c].number[m] }
    :: else
    fi;
    if
    :: TARGET(c) == partition ->
       to.rows[c].mark = from.rows[c].mark;
       to.rows[c].inbox = from.rows[c].inbox;
       to.rows[c].handled = from.rows[c].handled
    :: else
    fi
  }
}

inline commit(partition) {
  copy_rows(store, cache, partition);
  has_batch[partition] = false;
  log_time[partition] = clock[partition];
  check(store);
#ifdef BACKUP
  if
  :: log_time[partition] == 0 -> copy_rows(backup, store, partition); check(backup)
  :: else
  fi;
#endif
  if
  :: phase == accepted && acceptor == partition ->
     phase = acknowledged;
     ack_time = (BUG == ACK_TIME_BEFORE_COMMIT -> ack_time : clock[partition])
  :: else
  fi
}

inline end_push() {
  phase = idle;
  pusher = 0;
  acceptor = 0;
  ack_time = 0;
  push.up_to = 0;
  push.time = 0;
  EACH_PAIR {
    push.covers[c] = false;
    ack_congested[c] = false;
    EACH_MESSAGE { push.number[c * MESSAGES + m] = 0 }
  }
}

/* A failover or a failed batch. The next leader may have a slower clock. */
inline restart(partition) {
  copy_rows(cache, store, partition);
  has_batch[partition] = false;
  clock[partition] = log_time[partition];
  EACH_PAIR { congested[c] = congested[c] && SOURCE(c) != partition }
  if
  :: pusher == partition || (phase == accepted && acceptor == partition) -> end_push()
  :: else
  fi
}

/* -- the receiver ---------------------------------------------------------------------------------------------------- */

/* `is_blocked`: the actor is busy or suspended, or the entry is full. */
inline deliver(pair, message) {
  if
  :: is_blocked || (cache.rows[pair].inbox != 0 && BUG != OVERTAKES_INBOX) -> cache.rows[pair].inbox = cache.rows[pair].inbox | BIT(message)
  :: else -> handle(pair, message)
  fi
}

/* Purging an inbox is the same step with an empty handler. */
inline handle_inbox(pair) {
  m = (HAS(cache.rows[pair].inbox, 0) -> 0 : (HAS(cache.rows[pair].inbox, 1) -> 1 : 2));
  cache.rows[pair].inbox = cache.rows[pair].inbox & ~BIT(m);
  handle(pair, m);
  has_batch[TARGET(pair)] = true
}

inline accept_push(arrived, partition) {
  clock[partition] = clock[partition] | (arrived.time && BUG != PUSH_TIME_IGNORED);
  is_duplicate = true;
  EACH_PAIR {
    if
    :: TARGET(c) == partition && (arrived.covers[c] || BUG == MARK_IGNORES_SENDERS) &&
         (arrived.up_to > cache.rows[c].mark || BUG == MARK_GOES_BACK) ->
       EACH_MESSAGE {
         if
         :: arrived.number[c * MESSAGES + m] > cache.rows[c].mark ->
            assert(!HAS(store.rows[c].purged & ~store.rows[c].outbox, m)); /* a completed purge is final */
            deliver(c, m)
         :: else
         fi
       }
       cache.rows[c].mark = arrived.up_to;
       has_batch[partition] = true;
       is_duplicate = false
    :: else
    fi
  }
}

/* The sender's map may be stale, so the acknowledgement names the receivers that this partition owns. */
inline push_arrives(partition) {
  accept_push(push, partition);
  acceptor = partition;
  ack_time = clock[partition] && !(is_duplicate && BUG == DUPLICATE_ACK_WITHOUT_TIME);
  EACH_PAIR {
    push.covers[c] = push.covers[c] && (TARGET(c) == partition || BUG == ACK_IGNORES_RANGE);
    EACH_MESSAGE { push.number[c * MESSAGES + m] = 0 }
#ifdef BACKPRESSURE
    ack_congested[c] = push.covers[c] && cache.rows[c].inbox != 0
#endif
  }
  phase = (has_batch[partition] && !(is_duplicate && BUG == DUPLICATE_ACK_BEFORE_COMMIT) -> accepted : acknowledged)
}

/* -- the sender ------------------------------------------------------------------------------------------------------ */

#define IS_LOCAL(pair) (SOURCE(pair) == TARGET(pair))
#ifdef BACKPRESSURE /* an outbox or inbox is full with one message */
#define IS_ADMITTED(pair) (cache.rows[pair].outbox == 0 && !congested[pair] && !(IS_LOCAL(pair) && cache.rows[pair].inbox != 0))
#else
#define IS_ADMITTED(pair) true
#endif
#define MAY_SEND(pair) (cache.rows[0].sent + (PAIRS - 1) * cache.rows[PAIRS - 1].sent < MESSAGES && IS_ADMITTED(pair))

inline send(pair) {
  m = cache.rows[pair].sent;
  cache.rows[pair].sent++;
  has_batch[SOURCE(pair)] = true;
  if
  :: IS_LOCAL(pair) && (cache.rows[pair].outbox == 0 || BUG == LOCAL_OVERTAKES_OUTBOX) -> deliver(pair, m)
  :: else ->
     highest = store.rows[pair].last_number + 1;
     cache.rows[pair].outbox = cache.rows[pair].outbox | BIT(m);
     cache.rows[pair].number[m] = highest;
     EACH_PAIR { cache.rows[c].last_number = (SOURCE(c) == SOURCE(pair) -> highest : cache.rows[c].last_number) }
  fi
}

#if BUG == PUSH_BEFORE_COMMIT
#define visible cache
#else
#define visible store
#endif
#define NEEDS_PUSH(pair) (visible.rows[pair].outbox != 0 || (congested[pair] && BUG != CONGESTION_NOT_POLLED))

/* Pushes all open messages up to a number, which the size limit of a push may keep below the last one. */
inline begin_push(pair, limit) {
  phase = pushed;
  pusher = SOURCE(pair);
  push.up_to = limit;
  push.time = clock[pusher];
  EACH_PAIR {
    push.covers[c] = (SOURCE(c) == pusher);
    EACH_MESSAGE {
      if
      :: push.covers[c] && HAS(visible.rows[c].outbox & ~visible.rows[c].purged, m) && visible.rows[c].number[m] <= limit &&
           !(BUG == PUSH_SKIPS_OLDEST && visible.rows[c].number[m] < limit) &&
           !(BUG == PUSH_DIVIDES_NUMBER && visible.rows[c].number[m] == limit && c != pair) ->
         push.number[c * MESSAGES + m] = visible.rows[c].number[m]
      :: else
      fi
    }
  }
}

inline delay_push() {
  has_delayed = true;
  delayed.up_to = push.up_to;
  delayed.time = push.time;
  EACH_PAIR {
    delayed.covers[c] = push.covers[c];
    EACH_MESSAGE { delayed.number[c * MESSAGES + m] = push.number[c * MESSAGES + m] }
  }
}

inline ack_arrives() {
  clock[pusher] = clock[pusher] | ack_time;
  EACH_PAIR {
    congested[c] = (push.covers[c] -> ack_congested[c] && BUG != CONGESTION_IGNORED : congested[c]);
    EACH_MESSAGE {
      if
      :: push.covers[c] && HAS(cache.rows[c].outbox, m) && cache.rows[c].number[m] <= push.up_to ->
         cache.rows[c].outbox = cache.rows[c].outbox & ~BIT(m);
         cache.rows[c].number[m] = 0;
         has_batch[pusher] = true
      :: else
      fi
    }
  }
  end_push()
}

inline purge(pair) {
  cache.rows[pair].purged = cache.rows[pair].purged | cache.rows[pair].outbox;
  cache.rows[pair].outbox = (BUG == PURGE_WITHOUT_TOMBSTONE -> 0 : cache.rows[pair].outbox);
  has_batch[SOURCE(pair)] = true
}

/* -- splits and merges ----------------------------------------------------------------------------------------------- */

/* Moves one actor to the other partition. That is a split if it was empty, and a split with a merge otherwise. */
inline move(actor) {
  restart(0);
  restart(1);
  owner[actor] = 1 - owner[actor];
  log_time[owner[actor]] = log_time[owner[actor]] | (log_time[1 - owner[actor]] && BUG != MOVE_LOSES_TIME);
  highest = 0;
  EACH_PAIR {
    if
    :: BUG == MARKS_NOT_MOVED && RECEIVER(c) == actor -> store.rows[c].mark = 0
    :: BUG == MERGE_TAKES_HIGHER_MARK && TARGET(c) == TARGET(0) -> store.rows[c].mark = MAX(store.rows[c].mark, store.rows[0].mark)
    :: BUG == OUTBOX_NOT_MOVED && SENDER(c) == actor -> store.rows[c].outbox = 0
    :: BUG == NUMBERS_RESTART && SENDER(c) == actor -> store.rows[c].last_number = 0
    :: else
    fi;
    highest = (SOURCE(c) == owner[actor] -> MAX(highest, store.rows[c].last_number) : highest)
  }
  EACH_PAIR { store.rows[c].last_number = (SOURCE(c) == owner[actor] -> highest : store.rows[c].last_number) }
  restart(0);
  restart(1);
  commit(owner[actor])
}

/* -- progress -------------------------------------------------------------------------------------------------------- */

/* From any state, one push for each pair and one poll finish all work, and requests are admitted again. */
#define TURN (step % PAIRS)
inline settle() {
  is_blocked = false;
  end_push();
  for (step : 0 .. 2 * PAIRS - 1) {
    commit(SOURCE(TURN));
    if
    :: NEEDS_PUSH(TURN) ->
       begin_push(TURN, store.rows[TURN].last_number);
       push_arrives(TARGET(TURN));
       commit(TARGET(TURN));
       ack_arrives()
    :: else
    fi;
    do
    :: cache.rows[TURN].inbox != 0 -> handle_inbox(TURN)
    :: else -> break
    od
  }
  EACH_PAIR {
    assert(cache.rows[c].outbox == 0 && IS_ADMITTED(c));
    assert((cache.rows[c].handled | cache.rows[c].purged) == BIT(cache.rows[c].sent) - 1)
  }
}

#ifdef INBOX
#define BLOCKED_MAX 1
#else
#define BLOCKED_MAX 0
#endif

/* Each step first chooses its arguments: `x` is a pair, a partition or an actor. */
active proctype cluster() {
  byte x, y;
  do
  :: atomic {
       if
       :: x = 0
       :: x = 1
       :: x = 2
       fi;
       if
       :: y = 0
       :: y = 1
       :: MESSAGES > 2 -> y = 2
       fi;
       if
       :: d_step { x < PAIRS && y <= BLOCKED_MAX && MAY_SEND(x) -> is_blocked = y; send(x); skip }
       :: d_step { x < PAIRS && y == 0 && cache.rows[x].inbox != 0 -> handle_inbox(x) }
       :: d_step { x < 2 && y == 0 && has_batch[x] -> commit(x); skip }
       :: d_step { x < PAIRS && phase == idle && NEEDS_PUSH(x) && y < visible.rows[x].last_number -> begin_push(x, y + 1); skip }
       :: d_step { x < 2 && y <= BLOCKED_MAX && phase == pushed -> is_blocked = y; push_arrives(x) }
       :: d_step { x < 2 && y <= BLOCKED_MAX && has_delayed -> is_blocked = y; accept_push(delayed, x); skip }
       :: d_step { x < 2 && y == 0 && faults < FAULTS -> faults++; restart(x); skip }
       :: d_step { y == 0 && faults < FAULTS -> faults++; move(x); skip }
#ifdef PURGE
       :: d_step { x < PAIRS && y == 0 && cache.rows[x].outbox != 0 && cache.rows[x].purged == 0 -> purge(x) }
#endif
#ifdef BACKUP
       :: d_step { x < 2 && y == 0 && clock[x] == 0 -> clock[x] = 1 }
#endif
       :: else
       fi;
       x = 0;
       y = 0
     }
  :: d_step { phase == pushed && !has_delayed -> delay_push(); skip }
  :: d_step { phase == acknowledged -> ack_arrives(); skip }
  :: d_step { phase != idle -> end_push(); skip } /* a timeout */
  :: d_step { settle(); skip }; break
  od
}

/* One channel between two durable actors, while hosts crash, leaders change, and splits and merges move either actor.
 * docs/internals/models.md maps each action to the code.
 *
 * A push, a response or a cleanup may be delivered at any later time, any number of times, or never. Options:
 *   -DBACKUP    a backup has the entries before time `cut`, which each clock may pass at any moment
 *   -DOLD_DATA  the first envelope and the receipt are from release 0.9.0
 *   -DBUG=NAME  seeds a bug
 *
 * Clocks tick only when an envelope is added or removed. Readings between two ticks are equal, so a push is fresh in the
 * model whenever it can be fresh in the code. */

#ifndef COUNT
#define COUNT 2       /* Number of messages. At most 3. Their ids begin at 1. */
#endif
#ifndef FAULTS
#define FAULTS 1      /* Number of crashes, leader changes, splits and merges. */
#endif
#ifndef BUG
#define BUG 0
#endif

mtype = { NUMBERS_RESTART, AS_OF_WITHOUT_ENTRY, AS_OF_AFTER_READ, TORN_SCAN, SENDER_LOSES_TIME, RECEIVER_LOSES_TIME,
          NO_FIRST_HORIZON, HORIZON_NOT_RAISED, NO_OPENING_BATCH, ACKNOWLEDGES_ALL, STALE_QUERY, REMOVAL_OUT_OF_ORDER,
          QUEUED_PUSH_IGNORED, NO_DIGEST, PUSH_TIME_IGNORED, RESPONSE_TIME_IGNORED, QUERY_TIME_IGNORED, NO_EMPTY_ENTRY,
          OLD_RECEIPT_TRUSTED, OLD_RECEIPT_WITHOUT_ID, DEFERRAL_ACKNOWLEDGES }

#define bit_of(id) (1 << ((id) - 1))
#define up_to(id) ((1 << (id)) - 1)
#define lowest(ids) ((ids) & 1 -> 1 : ((ids) & 2 -> 2 : 3))
#define highest(ids) ((ids) & 4 -> 3 : ((ids) & 2 -> 2 : 1))
#define raise(x, to) x = ((to) > x -> (to) : x)

/* Hosts. A former host of the receiver can only acknowledge a committed receipt, which is the same as a late response. */
#define sender 0
#define former 1      /* A deposed host of the sender, which continues to run. */
#define receiver 2

byte clock[3];
byte log_time[3];                       /* Time of the last entry, from which the next leader's clock starts. */
byte faults;

byte made, handled;                     /* Numbers of the committed sends and handlers. */
byte number_of[4];
#define at_most(n) ((number_of[1] <= (n)) | (number_of[2] <= (n)) << 1 | (number_of[3] <= (n)) << 2)

/* The sender. A set has a bit for each id. */
byte outbox[2];                         /* By host: set of the envelopes in its replica. */
byte as_of[2];
byte mark;                              /* Last acknowledged number. */
byte removals;                          /* Set of the envelopes with a cleanup that passes the fence. */

/* The network keeps one push for later. Others arrive at once, or never. */
byte late_envelopes, late_as_of;
byte handled_at[4];                     /* By message: `cut` if it was handled after the backup, else 0. */

/* The receiver. */
byte receipt;                           /* A number. 0: none. */
bit is_unverified;
bit is_foreign;                         /* 1: the unverified receipt is from before a restart of the numbers. */
byte horizon;
byte queued;                            /* Envelopes of the push that is queued or running. */
bit is_fresh;
byte in_flight[2];                      /* Messages in a commit batch. The second is from a crashed host. */
byte checked, query_time;               /* Digest of the receipt whose envelope a query has not found. */
byte cleanup;                           /* Digest in the receipt's removal, while that passes the fence. */
#define digest (2 * receipt + is_unverified)

#define cut 32
byte saved_made, saved_outbox, saved_handled, saved_receipt;

hidden byte turns, found;

/* Each message is handled or in the outbox, and the receipt covers exactly the handled ones there. */
#define is_consistent(m, o, h, r) ((h) <= (m) && (up_to(h) | (o)) == up_to(m) && ((o) & up_to(h)) == ((o) & at_most(r)))

inline append(h) {
  log_time[h] = clock[h];
  assert(is_consistent(made, outbox[sender], handled, (is_foreign -> 0 : receipt)));
#ifdef BACKUP
  if
  :: clock[h] < cut && h == sender -> saved_made = made; saved_outbox = outbox[sender]
  :: clock[h] < cut && h == receiver -> saved_handled = handled; saved_receipt = receipt
  :: else
  fi;
  assert(is_consistent(saved_made, saved_outbox, saved_handled, saved_receipt))
#endif
}

/* -- the sender -- */

/* Does not update `as_of`, because the commit batch may be from a crashed host. */
inline send_message() {
  made++; clock[sender]++;
  number_of[made] = (BUG == NUMBERS_RESTART && !outbox[sender] -> 1 : clock[sender]);
  outbox[sender] = outbox[sender] | bit_of(made);
  append(sender)
}

inline commit_entry() {
  as_of[sender] = clock[sender]; append(sender)
}

#define unacknowledged (outbox[sender] & ~at_most(mark))

#define response_arrives(number, time) \
  raise(clock[sender], (BUG == RESPONSE_TIME_IGNORED -> 0 : time)); \
  raise(mark, number); \
  removals = removals | (outbox[sender] & at_most(number))

inline remove_envelope() {
  found = bit_of((BUG == REMOVAL_OUT_OF_ORDER -> highest(removals) : lowest(removals)));
  outbox[sender] = outbox[sender] & ~found; removals = removals & ~found;
  clock[sender]++;
  append(sender)
}

/* -- the receiver -- */

#define push_arrives(envelopes, stamped, time) \
  queued = envelopes; is_fresh = stamped >= horizon; \
  raise(clock[receiver], (BUG == PUSH_TIME_IGNORED -> 0 : time))

inline end_push() {
  queued = 0; is_fresh = 0; in_flight[0] = 0
}

#define is_deferred (is_unverified && (queued & at_most(receipt)) && BUG != OLD_RECEIPT_TRUSTED)
#define deliverable (is_deferred || (!receipt && !is_fresh) -> 0 : queued & ~at_most(receipt))
#define is_open (!in_flight[1] || BUG == NO_OPENING_BATCH)
#define may_run (is_open && queued && !in_flight[0] && deliverable)

/* A response may leave whenever no commit batch is in flight, so it also stands for "stale" and for a blocked receiver. */
#define acknowledged (BUG == ACKNOWLEDGES_ALL -> number_of[highest(queued)] \
                      : (is_deferred && BUG != DEFERRAL_ACKNOWLEDGES -> 0 : receipt))

inline commit(w) {
  assert(in_flight[w] == (up_to(highest(in_flight[w])) & ~up_to(handled)));    /* once, in order, and without a gap */
  do :: handled < highest(in_flight[w]) -> handled++; handled_at[handled] = clock[receiver] & cut :: else -> break od;
  receipt = number_of[handled]; is_unverified = 0; is_foreign = 0;
  in_flight[w] = 0;
  append(receiver)
}

#define is_in_outbox(h) (is_foreign && BUG != OLD_RECEIPT_WITHOUT_ID -> 0 : outbox[h] & at_most(receipt) & ~at_most(receipt - 1))

inline serve_query(h) {
  if
  :: !is_in_outbox(h) -> checked = digest; query_time = clock[sender]
  :: else -> is_unverified = 0
  fi;
  skip
}

inline query_ends() {
  if
  :: !queued || BUG == QUEUED_PUSH_IGNORED ->
     raise(clock[receiver], (BUG == QUERY_TIME_IGNORED -> 0 : query_time));
     raise(horizon, (BUG == HORIZON_NOT_RAISED -> 0 : query_time));
     cleanup = checked
  :: else
  fi;
  checked = 0; query_time = 0
}

#define may_remove_receipt (cleanup && (cleanup == digest || BUG == NO_DIGEST))

inline remove_receipt() {
  receipt = 0; is_unverified = 0; is_foreign = 0;
  append(receiver)
}

/* -- faults -- */

inline restart_sender() {
  as_of[sender] = 0; mark = 0; faults++
}

inline restart_receiver() {
  end_push(); checked = 0; query_time = 0; faults++;
  horizon = (BUG == NO_FIRST_HORIZON -> 0 : clock[receiver])
}

/* An election, a split or a merge. The new leader may have a slower clock, but it has the time of the last entry. */
inline replace_sender() {
  outbox[former] = outbox[sender]; as_of[former] = as_of[sender];
  clock[sender] = (BUG == SENDER_LOSES_TIME -> 0 : log_time[sender]); removals = 0;
  restart_sender()
}

inline replace_receiver() {
  clock[receiver] = (BUG == RECEIVER_LOSES_TIME -> 0 : log_time[receiver]); in_flight[1] = 0; cleanup = 0;
  restart_receiver()
}

/* -- the end -- */

/* From each state: everything in flight is lost, and the faults end. The deadlines alone must then finish all work. */
inline settle() {
  end_push(); in_flight[1] = 0;
  for (turns : 1 .. 3) {
    if
    :: unacknowledged ->
       push_arrives(unacknowledged, as_of[sender], clock[sender]);
       if :: may_run -> in_flight[0] = deliverable; commit(0) :: else fi;
       response_arrives(acknowledged, clock[receiver]); end_push();
       if :: BUG != NO_EMPTY_ENTRY -> commit_entry() :: else fi
    :: else
    fi;
    do :: removals -> remove_envelope() :: else -> break od;
    if :: receipt -> serve_query(sender); query_ends() :: else fi;
    if :: may_remove_receipt -> remove_receipt() :: else fi
  };
  assert(handled == made && !outbox[sender] && !receipt)
}

/* -- all actions -- */

#define may_fail (faults < FAULTS)
#define may_respond (queued && !in_flight[0])

/* The earliest time that the late push can carry. */
#define late_time (late_as_of > number_of[highest(late_envelopes)] -> late_as_of : number_of[highest(late_envelopes)])

init {
#ifdef OLD_DATA
  atomic {
    clock[sender] = 1; send_message(); clock[sender] = 3; append(sender);
    if :: receipt = 2; handled = 1 :: is_foreign = 1; select (receipt : 1 .. 3) fi;
    is_unverified = 1
  }
#endif
end:
  do
  :: d_step { made < COUNT -> send_message() }
  :: d_step { commit_entry() }
  :: d_step { unacknowledged && !queued -> push_arrives(unacknowledged, as_of[sender], clock[sender]) }
  :: d_step { unacknowledged -> late_envelopes = unacknowledged; late_as_of = as_of[sender] }
  :: d_step { BUG == AS_OF_AFTER_READ && !faults -> late_as_of = as_of[sender] }
  :: d_step { may_respond -> response_arrives(acknowledged, clock[receiver]); end_push() }
  :: d_step { handled >= 1 -> response_arrives(number_of[1], handled_at[1]) }
  :: d_step { handled >= 2 -> response_arrives(number_of[2], handled_at[2]) }
  :: d_step { handled >= 3 -> response_arrives(number_of[3], handled_at[3]) }
  :: d_step { removals -> remove_envelope() }

  /* The former host commits nothing more. Its replica may follow the log. */
  :: d_step { outbox[former] -> late_envelopes = outbox[former]; late_as_of = as_of[former] }
  :: d_step { outbox[former] -> outbox[former] = outbox[sender] }
  :: d_step { BUG == AS_OF_WITHOUT_ENTRY && outbox[former] -> as_of[former] = clock[receiver] }
  :: d_step { BUG == TORN_SCAN -> outbox[former] = outbox[former] & ~1 }

  :: d_step { late_envelopes && !queued -> push_arrives(late_envelopes, late_as_of, late_time) }
  :: d_step { may_run -> in_flight[0] = deliverable }
  :: d_step { may_run -> in_flight[0] = bit_of(lowest(deliverable)) }          /* the run is full, or the next is blocked */
  :: d_step { in_flight[0] -> commit(0) }
  :: d_step { in_flight[1] -> commit(1) }
  :: d_step { in_flight[1] -> in_flight[1] = 0 }                               /* the opening batch is first */
  :: d_step { queued -> end_push() }                                           /* the commit batch or the response is lost */
  :: d_step { receipt -> serve_query(sender) }
  :: d_step { BUG == STALE_QUERY && receipt && outbox[former] -> serve_query(former) }
  :: d_step { checked -> query_ends() }
  :: d_step { may_remove_receipt -> remove_receipt() }
#ifdef BACKUP
  :: d_step { raise(clock[sender], cut) }
  :: d_step { raise(clock[receiver], cut) }
#endif

  /* A crashed host's entries still pass the fence. */
  :: d_step { may_fail -> restart_sender() }
  :: d_step { may_fail -> in_flight[1] = in_flight[0] | in_flight[1]; restart_receiver() }
  :: d_step { may_fail -> replace_sender() }
  :: d_step { may_fail -> replace_receiver() }
  :: d_step { settle() }
  od
}

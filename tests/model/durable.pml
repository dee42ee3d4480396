/* Two durable actors, while hosts crash, leaders change, and a split and a merge move the second actor. A log is reliable: each
 * entry takes effect once, in one order. durable.md maps each action to the code.
 *
 * A batch, a hint, an acknowledgement, a list of due rows or a step may be delivered at any time after its sender could have
 * sent it, any number of times, or never. One of these options selects the work:
 *   -DREQUESTS  a client sends reads and writes to the second actor. With -DOTHER_GATEWAY, another one writes its table
 *   -DMESSAGES  the first actor sends messages to the second one. Both keep no state, so their records come and go
 *   -DTIMER     the second actor sets and replaces a timer */

#ifndef COUNT
#define COUNT 2       /* Number of batches, messages or timers. At most 3. Their ids begin at 1. */
#endif
#ifndef FAULTS
#define FAULTS 2      /* Number of crashes, late copies of a step, changes of a leader, splits and merges. */
#endif
#ifndef SURVIVOR
#define SURVIVOR receiver  /* Actor with a former host that continues to run: sender, receiver or neither. */
#endif

#define bit_of(id) (1 << ((id) - 1))
#define up_to(id) ((1 << (id)) - 1)
#define lowest(ids) ((ids) & 1 -> 1 : ((ids) & 2 -> 2 : 3))
#define highest(ids) ((ids) & 4 -> 3 : ((ids) & 2 -> 2 : 1))

#define sender 0
#define receiver 1
#define neither 2

/* Rows of one actor. A set has a bit for each id. */
typedef rows {
  bit record;
  unsigned state : 3;                   /* In the record: set of the handled writes. */
  unsigned last_number : 2;             /* In the record. */
  bit size;                             /* In the record: number of rows in the table, which another client writes. */
  bit table;
  unsigned receipt : 2;                 /* Number of the last batch, which is also its deadline. */
  unsigned response : 3;                  /* In the receipt. */
  unsigned outbox : 3;                  /* Set of messages. */
  unsigned inbox : 2;                   /* Last handled message. */
  unsigned timer : 2;
  bit has_deadline                      /* 1: the index of deadlines has the timer. */
}

/* Places of hosts. The last two only hold a step: that of a crashed host, or a late copy. It passes the current fence. */
#define present(a) (a)
#define former(a) (2 + (a))
#define orphan(a) (4 + (a))
#define actor(h) ((h) % 2)
#define is_former(h) ((h) / 2 == 1)

/* Phases of a host. */
#define idle 0
#define looked 1      /* It has read the record, but not yet the other rows. */
#define stepping 2
#define at_barrier 3
#define past_barrier 4
#define stopped 5

/* Versions are random. So the model only keeps how the version that a host has read relates to that in the store. */
#define missing 0     /* There was no record. */
#define same 1
#define outdated 2    /* Also a step after its deadline. */
#define own 3         /* The store has the version of this step. */

/* Phases of a pull. */
#define asked 1
#define responded 2

typedef host {
  unsigned phase : 3;
  unsigned version : 2;
  unsigned batch : 2;                   /* Batch that waits for its response. */
  unsigned deadline : 2;                /* Deadline of the batch in the step. 0: none. */
  unsigned makes : 2;                   /* Message or timer that the step creates. */
  unsigned handles : 3;                 /* Set of the writes, messages or timers that the step handles. */
  unsigned pull : 2;
  unsigned pull_handled : 2;
  bit has_handled;
  unsigned letters : 3
}

rows store[4];                          /* By place: the rows in the owner's log, and the replica of the former host. */
rows next[6];                           /* By place: the rows after the round. */
host at[6];
hidden rows no_rows;
hidden host no_host;
hidden byte i, turns, found;

bit has_left;                           /* 1: the receiver has left the partition of its former host. */
bit is_apart;                           /* 1: the actors are in different partitions. */
byte faults;

byte clock;                             /* Clock of the receiver's leader. Batch n is late from time n. */
byte log_time;                          /* Time of the last entry. */

byte made;                              /* Number of sent batches, or of committed messages or timers. */
byte handled;                           /* Set of those with a committed handler. */
byte latest;                            /* The last one that has taken effect. */

byte reads;                             /* Set of the batches that only read. */
byte unknown_until[COUNT + 1];          /* By batch: the last earlier one with an unknown outcome. */
bit waits;                              /* 1: the client waits for the response to batch `made`. */

byte number_of[COUNT + 1];              /* Place of a message in the outbox. */
byte acknowledged;                      /* Set of the sent acknowledgements. */
byte due;                               /* Set of the timers that have reached their time. */

#define replica(h) store[(h) % 4]

inline copy_rows(to, from) {
  to.record = from.record; to.state = from.state; to.last_number = from.last_number; to.size = from.size;
  to.table = from.table; to.receipt = from.receipt; to.response = from.response; to.outbox = from.outbox; to.inbox = from.inbox;
  to.timer = from.timer; to.has_deadline = from.has_deadline
}

inline copy_round(to, from) {
  to.phase = from.phase; to.version = from.version; to.batch = from.batch; to.deadline = from.deadline;
  to.makes = from.makes; to.handles = from.handles
}

inline copy_pull(to, from) {
  to.pull = from.pull; to.pull_handled = from.pull_handled; to.has_handled = from.has_handled; to.letters = from.letters
}

inline end_round(h) {
  copy_round(at[h], no_host); copy_rows(next[h], no_rows)
}

inline end_host(h) {
  end_round(h); copy_pull(at[h], no_host)
}

/* -- rounds and steps -- */

#define may_run(h) (at[h].phase <= looked)

inline look(h) {
  at[h].phase = looked;
  at[h].version = (replica(h).record -> same : missing);
  next[h].state = replica(h).state; next[h].size = replica(h).size;
  next[h].last_number = replica(h).last_number
}

/* The store gives no snapshot, so a step may arrive between the record and the other rows. */
inline begin_round(h) {
  if :: at[h].phase == idle -> look(h) :: else fi;
  at[h].phase = stepping;
  next[h].record = 1;
  next[h].table = replica(h).table; next[h].receipt = replica(h).receipt; next[h].response = replica(h).response;
  next[h].outbox = replica(h).outbox; next[h].inbox = replica(h).inbox;
  next[h].timer = replica(h).timer; next[h].has_deadline = replica(h).has_deadline
}

#define version_fits(h) (at[h].version == same || (at[h].version == missing && !replica(h).record))

#ifdef HOST_OUTLIVES_GENERATION
#define passes_fence(h) (!is_former(h) || ((h) == former(receiver) && has_left))
#else
#define passes_fence(h) (!is_former(h))
#endif

#ifdef STEP_OUTLIVES_BATCH
#define is_in_time(h) true
#else
#define is_in_time(h) (at[h].deadline == 0 || clock < at[h].deadline)
#endif

#ifdef NO_VERSION_CHECK
#define may_commit(h) (at[h].phase == stepping && passes_fence(h) && is_in_time(h) && at[h].version != own)
#else
#define may_commit(h) (at[h].phase == stepping && passes_fence(h) && is_in_time(h) && version_fits(h))
#endif

/* A record goes only after the deadline of each step that has missed it. */
#ifdef RECORD_GOES_EARLY
#define outdate(h) at[h].version = (at[h].version == missing -> missing : outdated)
#else
#define outdate(h) at[h].version = (at[h].version == missing && replica(h).record -> missing : outdated)
#endif

inline outdate_round(h) {
  if :: at[h].phase != idle -> outdate(h) :: else fi
}

inline commit(h) {
  if
  :: at[h].makes != 0 ->
     assert(at[h].makes == made + 1);                     /* its request takes effect once */
     made++;
     number_of[made] = next[h].last_number
  :: else
  fi;
  if
  :: at[h].handles != 0 ->
     assert(lowest(at[h].handles) > latest);              /* at most once, and in order */
#ifdef MESSAGES
     assert((handled | at[h].handles) == up_to(highest(at[h].handles)));  /* without a gap */
#endif
#ifdef TIMER
     assert(at[h].handles == bit_of(made) && (due & at[h].handles));      /* not replaced, and not early */
#endif
     handled = handled | at[h].handles;
     latest = highest(at[h].handles)
  :: else
  fi;
  copy_rows(replica(h), next[h]);
  log_time = clock;
  if :: next[h].inbox != 0 -> acknowledged = acknowledged | bit_of(next[h].inbox) :: else fi;
  if :: !is_former(h) -> outdate_round(present(actor(h))); outdate_round(orphan(actor(h))) :: else fi;
  at[h].version = own
}

/* The client has one open batch. So a linearizable response has exactly the committed writes. */
inline respond(number, value) {
  if
  :: waits && number == made ->
     assert(value == handled);
     assert((reads | handled) & bit_of(number));          /* only after the commit */
     waits = 0;
     latest = number
  :: else
  fi
}

/* An unknown outcome changes nothing at the host, which retries its step. */
#define is_certain(h) (at[h].phase == stepping && (!version_fits(h) || !passes_fence(h)))

inline conclude(h) {
  if :: at[h].version == own && at[h].batch != 0 -> respond(at[h].batch, next[h].response) :: else fi;
  end_round(h)
}

#ifdef NO_BARRIER
#define passes_barrier(h) true
#else
#define passes_barrier(h) passes_fence(h)
#endif

inline barrier_ends(h) {
  if :: passes_barrier(h) -> at[h].phase = past_barrier :: else -> end_round(h) fi
}

#ifdef NO_SECOND_LOOK
#define read_holds(h) true
#else
#define read_holds(h) version_fits(h)
#endif

inline look_again(h) {
  if
  :: read_holds(h) -> assert(next[h].size == next[h].table); respond(at[h].batch, next[h].state)
  :: else
  fi;
  end_round(h)
}

#define is_empty(r) (r.record && !r.state && !r.size && !r.receipt && !r.outbox && !r.inbox && !r.timer)

inline remove_record(h) {
  begin_round(h);
  if :: is_empty(next[h]) -> copy_rows(next[h], no_rows) :: else -> end_round(h) fi
}

/* -- requests -- */

#ifdef UNKNOWN_ENDS_BY_CLOCK
#define follows_unknown(n) (clock < unknown_until[n])
#else
#define follows_unknown(n) (log_time < unknown_until[n])
#endif

inline run_batch(h, n) {
  begin_round(h);
  if
  :: next[h].receipt == n -> respond(n, next[h].response); end_round(h)
  :: next[h].receipt > n || (next[h].receipt < n && clock >= n) -> end_round(h)
  :: else ->
     at[h].batch = n;
     if
     :: !(reads & bit_of(n)) ->
        at[h].handles = bit_of(n);
        next[h].state = next[h].state | bit_of(n)
     :: else
     fi;
     if
     :: at[h].handles || follows_unknown(n) -> at[h].deadline = n; next[h].receipt = n; next[h].response = next[h].state
     :: else -> at[h].phase = at_barrier
     fi;
#ifdef RESPONSE_BEFORE_COMMIT
     respond(n, next[h].state)
#endif
  fi
}

#ifdef RECEIPT_DROPPED_EARLY
#define receipt_is_due(h) (replica(h).receipt != 0)
#else
#define receipt_is_due(h) (replica(h).receipt != 0 && clock >= replica(h).receipt)
#endif

inline drop_receipt(h) {
  begin_round(h); next[h].receipt = 0; next[h].response = 0
}

/* The client gives up on a batch that still waits: its outcome is unknown. */
inline send_batch(is_read) {
  made++;
  reads = reads | (is_read -> bit_of(made) : 0);
  unknown_until[made] = (waits -> made - 1 : unknown_until[made - 1]);
  waits = 1
}

/* -- messages between actors -- */

inline send_message(h) {
  begin_round(h);
  at[h].makes = made + 1;
  next[h].last_number++;
  next[h].outbox = next[h].outbox | bit_of(made + 1)
}

/* After a hint, or at the deadline of the receipt. One pull or step is open for the pair. */
#define may_pull(h) (actor(h) == receiver && at[h].phase == idle && at[h].pull == 0)

inline begin_pull(h) {
  at[h].pull = asked; at[h].pull_handled = replica(h).inbox
}

/* Sets `found` to the message in the outbox that has the mark of `id`, or to 0. */
inline find_mark(r, id) {
  found = 0;
  for (i : 1 .. COUNT) {
#ifdef MARK_WITHOUT_ID
    if :: id != 0 && (r.outbox & bit_of(i)) && number_of[i] == number_of[id] -> found = i :: else fi
#else
    if :: (r.outbox & bit_of(i)) && i == id -> found = i :: else fi
#endif
  };
  skip
}

inline serve_pull(h, r) {
  find_mark(r, at[h].pull_handled);
  at[h].pull = responded;
  at[h].has_handled = found != 0;
  at[h].letters = r.outbox & ~up_to(found)
}

#ifdef PULL_FOR_ANY_RECEIPT
#define pull_fits(h) true
#else
#define pull_fits(h) (next[h].inbox == at[h].pull_handled)
#endif

#ifdef RECEIPT_DROPPED_EARLY
#define may_drop_inbox(h) true
#else
#define may_drop_inbox(h) (!at[h].has_handled)
#endif

/* A round may end after the first envelope. */
inline run_letters(h, takes_all) {
  begin_round(h);
  if
  :: pull_fits(h) && at[h].letters != 0 ->
     at[h].handles = (takes_all -> at[h].letters : bit_of(lowest(at[h].letters)));
     next[h].inbox = highest(at[h].handles);
#ifdef RESPONSE_BEFORE_COMMIT
     acknowledged = acknowledged | bit_of(next[h].inbox)
#endif
  :: pull_fits(h) && at[h].letters == 0 && next[h].inbox != 0 && may_drop_inbox(h) -> next[h].inbox = 0
  :: else ->
     if :: next[h].inbox != 0 -> acknowledged = acknowledged | bit_of(next[h].inbox) :: else fi;
     end_round(h)
  fi;
  copy_pull(at[h], no_host)
}

inline run_acknowledgement(h, id) {
  begin_round(h);
  find_mark(next[h], id);
  if :: found != 0 -> next[h].outbox = next[h].outbox & ~up_to(found) :: else -> end_round(h) fi
}

/* -- the timer -- */

inline set_timer(h) {
  begin_round(h); at[h].makes = made + 1; next[h].timer = made + 1; next[h].has_deadline = 1
}

#ifdef ANY_DEADLINE
#define is_that_timer(h, id) (next[h].timer != 0)
#else
#define is_that_timer(h, id) (next[h].timer == id)
#endif

inline run_timer(h, id) {
  begin_round(h);
  if
  :: is_that_timer(h, id) -> at[h].handles = bit_of(next[h].timer); next[h].timer = 0; next[h].has_deadline = 0
  :: else -> end_round(h)
  fi
}

/* -- faults -- */

inline leave_step(h) {
  copy_round(at[orphan(actor(h))], at[h]); copy_rows(next[orphan(actor(h))], next[h]);
  at[orphan(actor(h))].batch = 0;
  faults++
}

inline end_former(a) {
  end_host(former(a)); copy_rows(store[former(a)], no_rows); at[former(a)].phase = stopped;
  has_left = has_left && a != receiver
}

/* A new term or generation. The next host starts when its replica has applied all entries of the earlier one. */
inline replace_host(a) {
  copy_round(at[former(a)], at[a]); copy_pull(at[former(a)], at[a]); copy_rows(next[former(a)], next[a]);
  copy_rows(store[former(a)], store[a]);
  end_host(present(a)); end_round(orphan(a))
}

/* The new leader may have a slower clock. */
inline replace_hosts(of_sender, of_receiver, moves) {
  if :: of_sender -> replace_host(sender) :: else fi;
  if :: of_receiver -> replace_host(receiver); has_left = moves; clock = log_time :: else fi;
  if :: SURVIVOR != sender -> end_former(sender) :: else fi;
  if :: SURVIVOR != receiver -> end_former(receiver) :: else fi;
  faults++
}

inline split_or_merge() {
  replace_hosts(1, 1, 1);
  is_apart = !is_apart;
#ifdef TIMER_NOT_MOVED
  store[receiver].has_deadline = 0
#endif
}

/* The replica of a former host follows the log, or drops the rows that have moved. */
inline replica_changes(a) {
  if
  :: a == receiver && has_left -> copy_rows(store[former(a)], no_rows)
  :: else -> copy_rows(store[former(a)], store[a])
  fi;
  outdate_round(former(a))
}

/* -- the end -- */

/* Begins the work that a row with a deadline causes. */
inline do_due_work(h) {
  if
  :: at[h].pull == responded -> run_letters(h, 0)
  :: else ->
     if
     :: replica(h).outbox & acknowledged -> run_acknowledgement(h, highest(replica(h).outbox & acknowledged))
     :: receipt_is_due(h) -> drop_receipt(h)
     :: replica(h).has_deadline -> run_timer(h, replica(h).timer)
     :: is_empty(replica(h)) -> remove_record(h)
     :: else -> end_round(h)
     fi
  fi
}

/* From each state: all messages in flight are lost, the faults end, and time passes. The deadlines alone must then finish all work. */
hidden byte place;
inline settle() {
  end_former(sender); end_former(receiver); end_round(orphan(sender)); end_round(orphan(receiver));
  acknowledged = 0;
  for (turns : 0 .. 2 * (COUNT + 8)) {
    place = turns % 2;
#ifdef REQUESTS
    clock = made;
#endif
#ifdef TIMER
    due = up_to(made);
#endif
    if :: may_commit(place) -> commit(place) :: else fi;
    if :: at[place].phase > looked -> end_round(place) :: else fi;
    if :: may_pull(place) && (store[sender].outbox || store[receiver].inbox) -> begin_pull(place) :: else fi;
    if :: at[place].pull == asked -> serve_pull(place, store[sender]) :: else fi;
    do_due_work(place)
  };
#ifdef REQUESTS
  assert(store[receiver].state == handled && !store[receiver].receipt && store[receiver].record == (handled || store[receiver].size));
#else
  assert(latest == made && !store[sender].record && !store[receiver].record);
#endif
}

/* -- all actions -- */

#define for_ids(condition, action) \
  :: d_step { may_run(me) && condition(1) -> action(me, 1) } \
  :: d_step { may_run(me) && condition(2) -> action(me, 2) } \
  :: d_step { may_run(me) && condition(3) -> action(me, 3) }

#define is_sent(n) (n <= made)
#define is_acknowledged(id) (actor(me) == sender && (acknowledged & bit_of(id)))
#define is_due(id) (due & bit_of(id))
#define may_fail (faults < FAULTS)

proctype hosts(byte me) {
end:
  do
  :: d_step { at[me].phase == idle && (is_former(me) || may_commit(orphan(actor(me)))) -> look(me) }
  :: d_step { may_commit(me) -> commit(me) }
  :: d_step { is_certain(me) -> conclude(me) }
  :: d_step { at[me].phase == stepping && version_fits(me) -> end_round(me) }  /* after the step's deadline */
  :: d_step { may_run(me) && is_empty(replica(me)) -> remove_record(me) }
#ifdef REQUESTS
  for_ids(is_sent, run_batch)
#ifdef OTHER_GATEWAY
  :: d_step { may_run(me) && !is_former(me) && !replica(me).size -> begin_round(me); next[me].size = 1; next[me].table = 1 }
#endif
  :: d_step { at[me].phase == at_barrier -> barrier_ends(me) }
  :: d_step { at[me].phase == past_barrier -> look_again(me) }
  :: d_step { may_run(me) && receipt_is_due(me) -> drop_receipt(me) }
#endif
#ifdef MESSAGES
  :: d_step { may_run(me) && actor(me) == sender && made < COUNT -> send_message(me) }
  :: d_step { may_pull(me) && made > 0 -> begin_pull(me) }
  :: d_step { at[me].pull == asked -> serve_pull(me, store[sender]) }
#ifdef STALE_PULL
  :: d_step { at[me].pull == asked && at[former(sender)].phase != stopped -> serve_pull(me, store[former(sender)]) }
#endif
  :: d_step { at[me].pull != 0 -> copy_pull(at[me], no_host) }                 /* the query fails */
  :: d_step { may_run(me) && at[me].pull == responded -> run_letters(me, 0) }
  :: d_step { may_run(me) && at[me].pull == responded -> run_letters(me, 1) }
  for_ids(is_acknowledged, run_acknowledgement)
#endif
#ifdef TIMER
  :: d_step { may_run(me) && made < COUNT -> set_timer(me) }
  for_ids(is_due, run_timer)
#endif
  :: d_step { is_former(me) && at[me].phase != stopped -> replica_changes(actor(me)) }
  :: d_step { is_former(me) -> end_former(actor(me)) }
  /* The host crashes with an open step, or a copy of its step remains in flight. */
  :: d_step { !is_former(me) && may_fail && at[me].phase == stepping -> leave_step(me); end_host(me) }
  :: d_step { !is_former(me) && may_fail && may_commit(me) -> leave_step(me); commit(me) }
  :: d_step { !is_former(me) && may_commit(orphan(me)) -> commit(orphan(me)); end_round(orphan(me)) }
  od
}

init {
  atomic {
    end_former(sender); end_former(receiver);
#ifdef MESSAGES
    run hosts(present(sender));
#endif
    run hosts(present(receiver)); run hosts(former(SURVIVOR % 2))
  }
end:
  do
#ifdef REQUESTS
  :: d_step { made < COUNT -> send_batch(0) }
  :: d_step { made < COUNT -> send_batch(1) }
  :: d_step { clock < made -> clock++ }
  :: d_step { log_time < clock -> log_time = clock }                           /* a step of another actor */
#endif
#ifdef MESSAGES
  :: d_step { may_fail && is_apart -> replace_hosts(1, 0, 0) }
#endif
#ifdef TIMER
  :: d_step { store[receiver].has_deadline -> due = due | bit_of(store[receiver].timer) }
#endif
  :: d_step { may_fail -> replace_hosts(!is_apart, 1, 0) }
  :: d_step { may_fail -> split_or_merge() }
  :: d_step { settle() }
  od
}

/* Commit batches and receipts of a partition processor (actors/durable/processor.md).
 *
 * A client sends requests to one actor. The state is the set of the writes that the actor has handled, and each response
 * is that state. Request n has deadline n. The client may give up at any time, and every request that it has sent may
 * arrive again. Up to two entries are in flight. They may be lost, reordered, or outlive their processor.
 *
 * Options: REQUESTS, READS (a set: the requests that only read), OTHER_CLIENT (the last request is a read of another
 * client), FAULTS, EXPIRY (the highest time) and BUG. */
#ifndef REQUESTS
#define REQUESTS 2
#endif
#ifndef READS
#define READS 0
#endif
#ifndef OTHER_CLIENT
#define OTHER_CLIENT 0
#endif
#ifndef FAULTS
#define FAULTS 1
#endif
#ifndef BUG
#define BUG 0
#endif

#define NO_PREDECESSOR 1
#define IDS_ARE_COUNTED 2
#define NO_OPENING_ENTRY 3
#define NO_FENCE 4
#define CACHE_SURVIVES_FAILURE 5
#define RUN_SURVIVES_FAILURE 6
#define RESPONSE_BEFORE_COMMIT 7
#define DUPLICATE_BEFORE_COMMIT 8
#define READ_BEFORE_COMMIT 9
#define NO_BARRIER 10
#define READ_WITHOUT_RECEIPT 11
#define LOWER_SEQUENCE_RUNS 12
#define RECEIPTS_NOT_MOVED 13
#define MOVE_LOSES_TIME 14
#define RECEIPT_EXPIRES_EARLY 15
#define DEADLINE_NOT_CHECKED 16

#define BIT(n) (1 << (n))
#define IS_FOREIGN(request) (OTHER_CLIENT && (request) == REQUESTS)
#define IS_READ(request) ((READS >> (request) & 1) || IS_FOREIGN(request))
#define NEXT_BATCH 255
#define SLOTS 2

typedef Rows {
  byte head; /* id of the last batch */
  byte state;
  byte receipt; /* the client's highest sequence at this actor, or 0 */
  byte response;
}

typedef Entry {
  Rows rows; /* a head of 0 marks a free slot */
  byte predecessor;
  byte replaced_state; /* stands for the sizes of the rows that replicas overwrite without reading */
  byte time;
  byte fence;
}

mtype = {stopped, opening, serving};

typedef Processor {
  mtype phase = stopped;
  Rows cache;
  byte fence;     /* term and generation */
  byte clock;
  bool is_committed; /* its last proposed batch */
  byte proposed_state;
  bool has_batch; /* the cache has changes that are not proposed yet */
  byte running;   /* the request whose handler is on the pool, or 0 */
  byte run_state; /* its private buffer */
  byte reply_to;  /* the request whose response is held back, or 0 */
  byte reply;
  byte reply_after; /* id of the batch that it waits for, or 0 */
  bool needs_barrier;
}

Rows store;
byte fence, faults;
byte log_time = 1;
Entry entries[SLOTS];
Processor nodes[2]; /* the leader, and a deposed one */
#define self nodes[x]
#define LEADER (fence % 2)

byte current = 1;   /* the client's request */
byte follows_unknown; /* set of the requests that were sent while an earlier outcome was unknown */
byte observed;      /* the last response */
byte observed_by;   /* its request */
byte acknowledged;  /* the writes that were committed when the current request began */

hidden byte id, slot;

inline copy_rows(to, from) {
  to.head = from.head;
  to.state = from.state;
  to.receipt = from.receipt;
  to.response = from.response
}

/* -- the log --------------------------------------------------------------------------------------------------------- */

Rows no_rows;

inline drop(entry) {
  copy_rows(entry.rows, no_rows);
  entry.predecessor = 0;
  entry.replaced_state = 0;
  entry.time = 0;
  entry.fence = 0
}

inline confirm(proposer) {
  proposer.reply_after = (proposer.reply_after == store.head -> 0 : proposer.reply_after);
  if
  :: proposer.cache.head == store.head -> proposer.is_committed = true; proposer.phase = serving
  :: else
  fi
}

inline apply(entry) {
  if
  :: (entry.fence == fence || BUG == NO_FENCE) && (entry.predecessor == store.head || BUG == NO_PREDECESSOR) ->
     assert(entry.replaced_state == store.state);
     /* No committed write is lost. */
     assert((store.state & ~entry.rows.state) == 0);
     /* A request with an unknown outcome takes effect before the later ones, or never. */
     assert(((entry.rows.state ^ observed) & (BIT(observed_by) - 1)) == 0);
     copy_rows(store, entry.rows);
     log_time = (entry.time > log_time -> entry.time : log_time);
     confirm(nodes[entry.fence % 2])
  :: else
  fi;
  drop(entry)
}

/* -- the processor --------------------------------------------------------------------------------------------------- */

#define HAS_FREE_SLOT (entries[0].rows.head == 0 || entries[1].rows.head == 0)
#define IS_IN_USE(n) (entries[n].rows.head == id || entries[n].predecessor == id || nodes[n].cache.head == id || \
                      nodes[n].reply_after == id)

inline propose() {
  id = 1; /* any id that is not in use is as good as a random one */
  do
  :: store.head == id || IS_IN_USE(0) || IS_IN_USE(1) -> id++
  :: else -> break
  od;
  slot = (entries[0].rows.head == 0 -> 0 : 1);
  entries[slot].predecessor = self.cache.head;
  self.cache.head = (BUG == IDS_ARE_COUNTED -> self.cache.head + 1 : id);
  copy_rows(entries[slot].rows, self.cache);
  entries[slot].replaced_state = self.proposed_state;
  entries[slot].time = self.clock;
  entries[slot].fence = self.fence;
  self.proposed_state = self.cache.state;
  self.has_batch = false;
  self.is_committed = false;
  self.reply_after = (self.reply_after == NEXT_BATCH -> self.cache.head : self.reply_after)
}

inline forget_reply() {
  self.reply_to = 0;
  self.reply = 0;
  self.reply_after = 0;
  self.needs_barrier = false
}

/* Discards everything that is not committed. The first batch is empty: it cuts off the entries that are still in flight. */
inline open() {
  forget_reply();
  if
  :: BUG == CACHE_SURVIVES_FAILURE && self.phase == serving -> self.cache.head = store.head
  :: else -> copy_rows(self.cache, store)
  fi;
  self.proposed_state = self.cache.state;
  self.running = (BUG == RUN_SURVIVES_FAILURE -> self.running : 0);
  self.run_state = (self.running -> self.run_state : 0);
  self.clock = log_time;
  self.has_batch = (BUG != NO_OPENING_ENTRY);
  self.is_committed = !self.has_batch;
  self.phase = (self.has_batch -> opening : serving)
}

/* A response waits for every change that it may have seen. */
inline hold_reply(request, value, bug) {
  self.reply_to = request;
  self.reply = value;
  self.reply_after = (self.has_batch -> NEXT_BATCH : (self.is_committed -> 0 : self.cache.head));
  self.reply_after = (BUG == bug -> 0 : self.reply_after);
  self.needs_barrier = false
}

inline request_arrives(request) {
  if
  :: request == self.cache.receipt -> hold_reply(request, self.cache.response, DUPLICATE_BEFORE_COMMIT)
  :: request < self.cache.receipt && BUG != LOWER_SEQUENCE_RUNS
  :: request < self.clock && BUG != DEADLINE_NOT_CHECKED
  :: else ->
     assert((self.cache.state & BIT(request)) == 0); /* at most once */
     self.running = request;
     self.run_state = self.cache.state | (IS_READ(request) -> 0 : BIT(request))
  fi
}

inline run_finishes() {
  assert((self.run_state & ~BIT(self.running)) == self.cache.state); /* what the handler has read still holds */
  if
  :: IS_READ(self.running) && (!(follows_unknown & BIT(self.running)) || BUG == READ_WITHOUT_RECEIPT) ->
     hold_reply(self.running, self.run_state, READ_BEFORE_COMMIT);
     self.needs_barrier = (BUG != NO_BARRIER)
  :: else ->
     self.cache.state = self.run_state;
     self.cache.receipt = self.running;
     self.cache.response = self.run_state;
     self.has_batch = true;
     hold_reply(self.running, self.run_state, RESPONSE_BEFORE_COMMIT)
  fi;
  self.running = 0;
  self.run_state = 0
}

#define IS_EXPIRED (self.cache.receipt != 0 && self.cache.receipt < self.clock + (BUG == RECEIPT_EXPIRES_EARLY))

inline expire_receipt() {
  self.cache.receipt = 0;
  self.cache.response = 0;
  self.has_batch = true
}

/* The previous processor does not notice. */
inline change_leader() {
  faults++;
  fence++;
  x = LEADER;
  self.fence = fence;
  open()
}

/* The other partition has a chain of its own. */
inline split_or_merge() {
  store.head = 0;
  store.receipt = (BUG == RECEIPTS_NOT_MOVED -> 0 : store.receipt);
  log_time = (BUG == MOVE_LOSES_TIME -> 1 : log_time);
  change_leader()
}

/* -- the client ------------------------------------------------------------------------------------------------------ */

inline next_request() {
  current++;
  acknowledged = store.state
}

inline respond() {
  assert((self.reply & ~store.state) == 0); /* only committed writes */
  if
  :: self.reply_to == current ->
     assert((acknowledged & ~self.reply) == 0); /* all earlier writes */
     observed = self.reply;
     observed_by = (IS_FOREIGN(current) -> 0 : current);
     next_request()
  :: else
  fi;
  forget_reply()
}

inline give_up() {
  next_request();
  follows_unknown = follows_unknown | (IS_FOREIGN(current) -> 0 : BIT(current))
}

#define IS_IDLE (self.phase == serving && self.running == 0)

/* Each step first chooses `x`, which is a node or a slot. */
active proctype cluster() {
  byte x;
  d_step { open() }
  do
  :: atomic {
       if
       :: x = 0
       :: x = 1
       fi;
       if
       :: d_step { IS_IDLE -> request_arrives(1); skip }
       :: d_step { IS_IDLE && current >= 2 -> request_arrives(2); skip }
       :: d_step { IS_IDLE && current >= 3 && REQUESTS >= 3 -> request_arrives(3); skip }
       :: d_step { self.phase == serving && self.running != 0 -> run_finishes() }
       :: d_step { self.has_batch && HAS_FREE_SLOT -> propose() }
       :: d_step { self.needs_barrier && self.fence == fence -> self.needs_barrier = false }
       :: d_step { self.reply_to != 0 && self.reply_after == 0 && !self.needs_barrier -> respond() }
       :: d_step { entries[x].rows.head != 0 -> apply(entries[x]) }
       :: d_step { entries[x].rows.head != 0 -> drop(entries[x]) }
       :: d_step { faults < FAULTS && self.phase != stopped -> faults++; open() }
#ifdef EXPIRY
       :: d_step { x == LEADER && self.clock < EXPIRY -> self.clock++ }
       :: d_step { self.phase == serving && IS_EXPIRED -> expire_receipt() }
#endif
       :: else
       fi;
       x = 0
     }
  :: d_step { current < REQUESTS -> give_up() }
  :: d_step { faults < FAULTS -> change_leader(); x = 0 }
  :: d_step { faults < FAULTS -> split_or_merge(); x = 0 }
  od
}

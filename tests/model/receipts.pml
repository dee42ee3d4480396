/* Receipts in slots (rules 6 to 10 of docs/internals/durable-processor.md). docs/internals/models.md maps each action to the code.
 *
 * A client sends each request to either of two actors, in either of two slots, with either of two deadlines. It may give
 * up at any time, and every request may arrive again. Actor n has key hash n. Any number of splits and merges separate
 * and unite the two. A receipt disappears as early as it may. batches.pml has failed batches and slower clocks.
 *
 * Options: REQUESTS and BUG. */
#ifndef REQUESTS
#define REQUESTS 2
#endif
#ifndef BUG
#define BUG 0
#endif

mtype = { LOWER_NUMBER_RUNS, NO_INHERITANCE, NO_ORDERING_RECEIPT, ORDERING_ENDS_EARLY, NO_MARKER, ROW_ENDS_EARLY,
          SPLIT_COPIES_NOTHING, MERGE_DROPS_RECEIPTS, REPLACES_ANY_NUMBER, REPLACES_ANY_DEADLINE, REPLACES_ANY_HASH }

#define MAX(a, b) ((a) > (b) -> (a) : (b))

/* Slots 0 and 1 are the client's. */
#define ACTOR_SLOT(actor) (2 + (actor))
#define MARKER_SLOT 4

/* The shared receipts, by slot, number and the key hash of their row. 0: none. */
#define PER_SLOT (2 * REQUESTS)
#define AT(slot, number, hash) ((slot) * PER_SLOT + 2 * ((number) - 1) + (hash))
#define NUMBER(at) ((at) % PER_SLOT / 2 + 1)
#define HASH(at) ((at) % 2)
#define LAST AT(MARKER_SLOT, 1, 1)
byte keep_until[5 * PER_SLOT];

typedef Request {
  byte actor;
  byte slot;
  byte deadline;
  byte unknown_until;
}

typedef Actor {
  byte handled; /* the last committed request */
  byte running; /* the request that has passed the lookup, or 0 */
  byte row_number, row_until; /* the overflow row */
}

Request requests[REQUESTS + 1];
Actor actors[2];
byte sent;
byte clock = 1;
bool is_split;

hidden byte i, j, added, latest, until, entries, time;

#define FIRST_HASH(actor) (is_split -> actor : 0)
#define IS_VISIBLE(at, actor) (keep_until[at] != 0 && (!is_split || HASH(at) == actor))
#define REPLACES(a, b) ((NUMBER(a) >= NUMBER(b) || BUG == REPLACES_ANY_NUMBER) && \
                        (keep_until[a] >= keep_until[b] || BUG == REPLACES_ANY_DEADLINE) && \
                        (HASH(a) <= HASH(b) || BUG == REPLACES_ANY_HASH))

/* -- the index ------------------------------------------------------------------------------------------------------- */

inline insert(at) {
  for (j : at - at % PER_SLOT .. at - at % PER_SLOT + PER_SLOT - 1) {
    if
    :: j != at && keep_until[at] != 0 && IS_VISIBLE(j, HASH(at)) ->
       if
       :: REPLACES(at, j) -> keep_until[j] = 0
       :: else -> keep_until[at] = (REPLACES(j, at) -> 0 : keep_until[at])
       fi
    :: else
    fi
  }
}

/* Accumulates `latest`, `until` and `entries`. */
inline find(in_slot) {
  for (i : AT(in_slot, 1, 0) .. AT(in_slot, REQUESTS, 1)) {
    if
    :: IS_VISIBLE(i, x) ->
       latest = MAX(latest, NUMBER(i));
       until = MAX(until, keep_until[i]);
       entries++
    :: else
    fi
  }
}

/* Keeps it at least until `time`. A pipelined batch inherits nothing from those that were in flight at its sealing. */
inline add_receipt(to_slot, number) {
  until = time;
  latest = 0;
  find(to_slot);
  added = AT(to_slot, number, FIRST_HASH(x));
  keep_until[added] = (is_pipelined || BUG == NO_INHERITANCE -> MAX(time, keep_until[added]) : until);
  insert(added);
  entries = 0;
  find(to_slot);
  assert(entries == 1 || is_pipelined || latest > number) /* one receipt per slot */
}

inline tick() {
  clock++;
  for (i : 0 .. LAST) {
    keep_until[i] = (keep_until[i] < clock -> 0 : keep_until[i])
  }
  for (i : 0 .. 1) {
    actors[i].row_number = (actors[i].row_until < clock -> 0 : actors[i].row_number)
  }
  skip
}

/* The new processors load the rows of their ranges. */
inline split_or_merge() {
  is_split = !is_split;
  for (i : 0 .. LAST) {
    if
    :: HASH(i) == 1 && is_split && BUG != SPLIT_COPIES_NOTHING -> keep_until[i] = MAX(keep_until[i], keep_until[i - 1])
    :: HASH(i) == 1 && !is_split && BUG == MERGE_DROPS_RECEIPTS -> keep_until[i] = 0
    :: else
    fi
  }
  for (i : 0 .. LAST) {
    if
    :: keep_until[i] != 0 -> insert(i)
    :: else
    fi
  }
  actors[0].running = 0;
  actors[1].running = 0
}

/* -- requests -------------------------------------------------------------------------------------------------------- */

#define self actors[x]
#define request requests[n]
#define HAS_MARKER (IS_VISIBLE(LAST - 1, x) || IS_VISIBLE(LAST, x))

inline send_request() {
  n = sent + 1;
  if
  :: sent == 0 || actors[requests[sent].actor].handled == sent -> request.unknown_until = requests[sent].unknown_until
  :: sent > 0 -> request.unknown_until = MAX(requests[sent].unknown_until, requests[sent].deadline)
  fi;
  if
  :: request.actor = 0
  :: request.actor = 1
  fi;
  if
  :: request.slot = 0
  :: sent > 0 -> request.slot = 1
  fi;
  if
  :: clock == 1 -> request.deadline = 1
  :: request.deadline = 2
  fi;
  sent++
}

inline request_arrives() {
  latest = (HAS_MARKER -> self.row_number : 0);
  find(request.slot);
  find(ACTOR_SLOT(x));
  /* The request that the client waits for runs, or gets its responses. */
  assert(n < sent || (self.handled == n -> latest == n : latest < n));
  self.running = (latest < n || (latest > n && BUG == LOWER_NUMBER_RUNS) -> n : 0)
}

inline put_receipt_row() {
  self.row_number = n;
  self.row_until = MAX(request.deadline, (BUG == ROW_ENDS_EARLY -> 0 : MAX(self.row_until, request.unknown_until)));
  if
  :: BUG != NO_MARKER -> time = self.row_until; add_receipt(MARKER_SLOT, 1)
  :: else
  fi
}

inline put_shared_receipts() {
  time = request.deadline;
  add_receipt(request.slot, n);
  if
  :: request.unknown_until >= clock && BUG != NO_ORDERING_RECEIPT ->
     time = (BUG == ORDERING_ENDS_EARLY -> request.deadline : request.unknown_until);
     add_receipt(ACTOR_SLOT(x), n)
  :: else
  fi
}

inline commit() {
  assert(n > self.handled); /* at most once, and never after a later request */
  self.handled = n;
  self.running = 0
}

active proctype cluster() {
  byte n, x; /* a request and its actor */
  bool is_pipelined;
end:
  do
  :: atomic { sent < REQUESTS -> send_request(); n = 0 }
  :: atomic {
       sent > 0;
       select (n : 1 .. sent);
       x = request.actor;
       if
       :: d_step { self.running == 0 && request.deadline >= clock -> request_arrives() }
       :: self.running == n ->
          if
          :: is_pipelined = true
          :: skip
          fi;
          if
          :: d_step { put_shared_receipts(); commit() }
          :: d_step { put_receipt_row(); commit() }
          fi
       :: else
       fi;
       n = 0;
       x = 0;
       is_pipelined = false
     }
  :: d_step { clock == 1 -> tick() }
  :: d_step { split_or_merge() }
  od
}

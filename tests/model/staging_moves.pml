/* Staging rows while splits and merges move their actors: rules 15 and 16. docs/internals/models.md maps each action to the code.
 *
 * There are three key hashes with one actor each. A batch stages the next number of each actor that its processor serves,
 * which stands for a message or a receipt. -DBUG=NAME seeds a bug. */

#ifndef BATCHES
#define BATCHES 2     /* Number of batches that add a staging row. */
#endif
#ifndef MOVES
#define MOVES 3       /* Number of splits and merges, including those that are rolled back. */
#endif
#ifndef BUG
#define BUG 0
#endif

mtype = { COPY_IGNORES_HASH, FENCE_IGNORED, FENCED_ROWS_DROPPED, LIMIT_NOT_LOWERED, LIMIT_AT_FENCE }
mtype = { idle, begun, fenced, snapshot_taken, copied, activated }

#define HASHES 3
#define PARTITIONS 3
#ifndef ROWS
#define ROWS 8        /* Slots for staging rows and their copies. More batches or moves need more. */
#endif
#define up_to(number) ((1 << (number)) - 1)

typedef staging_row {
  byte sequence;                        /* 0: the slot is free. */
  byte partition, hash, limit;
  byte number[HASHES];                  /* By actor. 0: none. */
  bit is_kept                           /* This processor has spilled its own part. */
};
staging_row rows[ROWS];

/* A partition serves the hashes from `begin` to before `end`. */
byte begin[PARTITIONS], end[PARTITIONS];
bit is_running[PARTITIONS];             /* Its processor has spilled what it inherited. */
byte last_sequence[PARTITIONS];
byte batches;

byte written[HASHES];
byte spilled[PARTITIONS * HASHES];      /* The last number in an ordinary row. */
#define spilled_at(p, actor) spilled[(p) * HASHES + (actor)]

/* The split or merge. */
mtype phase = idle;
byte source, target, moving_begin, moving_end;
byte moves;

hidden byte i, j, actor, slot, found, each;

#define serves(p, h) (begin[p] <= (h) && (h) < end[p])
#define exists(p) (begin[p] < end[p])
#define is_moving(h) (moving_begin <= (h) && (h) < moving_end)
#define is_in(r, p) (rows[r].sequence && rows[r].partition == (p))
#define is_valid(r, a) (rows[r].number[a] && (rows[r].hash <= (a) || BUG == COPY_IGNORES_HASH) && (a) <= rows[r].limit)
#define is_pending(r, p) (is_in(r, p) && serves(p, rows[r].hash) && !rows[r].is_kept)

inline allocate() {
  slot = 0;
  do :: rows[slot].sequence -> slot++ :: else -> break od
}

inline erase(r) {
  rows[r].sequence = 0; rows[r].partition = 0; rows[r].hash = 0; rows[r].limit = 0; rows[r].is_kept = 0;
  for (actor : 0 .. HASHES - 1) { rows[r].number[actor] = 0 }
}

/* A query to an actor's partition finds each of its numbers once: spilled, or valid in one staging row. */
inline check_owners() {
  for (each : 0 .. PARTITIONS - 1) {
    for (actor : begin[each] .. end[each] - 1) {
      found = up_to(spilled_at(each, actor));
      for (i : 0 .. ROWS - 1) {
        if
        :: is_in(i, each) && serves(each, rows[i].hash) && is_valid(i, actor) ->
           found = found + (1 << (rows[i].number[actor] - 1))
        :: else
        fi
      };
      assert(found == up_to(written[actor]))
    }
  };
  skip
}

/* -- processors -- */

inline restart(p) {
  is_running[p] = 0; last_sequence[p] = 0;
  for (i : 0 .. ROWS - 1) { rows[i].is_kept = rows[i].is_kept && rows[i].partition != p };
  skip
}

inline stage(p) {
  allocate(); batches++; last_sequence[p]++;
  rows[slot].sequence = last_sequence[p]; rows[slot].partition = p;
  rows[slot].hash = begin[p]; rows[slot].limit = end[p] - 1;
  for (actor : begin[p] .. end[p] - 1) { written[actor]++; rows[slot].number[actor] = written[actor] };
  skip
}

inline spill(r, p) {
  for (actor : 0 .. HASHES - 1) {
    if
    :: is_valid(r, actor) && (actor < end[p] || BUG == FENCE_IGNORED) ->
       assert(rows[r].number[actor] == spilled_at(p, actor) + 1);                 /* once, and in order */
       spilled_at(p, actor)++; rows[r].number[actor] = 0
    :: is_valid(r, actor) && actor >= end[p] && BUG != FENCE_IGNORED && BUG != FENCED_ROWS_DROPPED -> rows[r].is_kept = 1
    :: else -> rows[r].number[actor] = 0
    fi
  };
  if :: !rows[r].is_kept -> erase(r) :: else fi
}

/* Spills the row with the lowest sequence, whether inherited or not. Without one, the processor begins to run. */
inline spill_oldest(p) {
  slot = ROWS;
  for (i : 0 .. ROWS - 1) {
    if
    :: is_pending(i, p) && (slot == ROWS || rows[i].sequence <= rows[slot].sequence) -> slot = i
    :: else
    fi
  };
  if :: slot < ROWS -> spill(slot, p) :: else -> is_running[p] = 1 fi;
  skip
}

/* -- splits and merges -- */

inline lower_limits(p) {
  for (i : 0 .. ROWS - 1) {
    if
    :: is_in(i, p) && rows[i].hash < moving_begin && rows[i].limit >= moving_begin && BUG != LIMIT_NOT_LOWERED ->
       rows[i].limit = moving_begin - 1
    :: else
    fi
  }
}

inline drop_range(p) {
  for (i : 0 .. ROWS - 1) { if :: is_in(i, p) && is_moving(rows[i].hash) -> erase(i) :: else fi };
  for (actor : moving_begin .. moving_end - 1) { spilled_at(p, actor) = 0 };
  lower_limits(p)
}

inline begin_move(from, to, first_hash) {
  source = from; target = to; moving_begin = first_hash; moving_end = end[from];
  phase = begun; moves++
}

/* The source gets a processor for the keys that stay. */
inline fence() {
  end[source] = moving_begin; restart(source);
  if :: BUG == LIMIT_AT_FENCE -> lower_limits(source) :: else fi;
  phase = fenced
}

inline copy_row(r, to_hash) {
  allocate();
  rows[slot].sequence = rows[r].sequence; rows[slot].partition = target; rows[slot].hash = to_hash;
  rows[slot].limit = rows[r].limit;
  for (actor : 0 .. HASHES - 1) { rows[slot].number[actor] = rows[r].number[actor] }
}

inline copy_shared_rows() {
  for (j : 0 .. ROWS - 1) {
    if :: is_in(j, source) && rows[j].hash < moving_begin -> copy_row(j, moving_begin) :: else fi
  };
  skip
}

/* The rows within the range arrive as they are at the last part, which may be later than the snapshot. */
inline copy_range() {
  for (j : 0 .. ROWS - 1) { if :: is_in(j, source) && is_moving(rows[j].hash) -> copy_row(j, rows[j].hash) :: else fi };
  for (actor : moving_begin .. moving_end - 1) { spilled_at(target, actor) = spilled_at(source, actor) };
  phase = copied
}

inline activate() {
  if
  :: !exists(target) -> begin[target] = moving_begin; end[target] = moving_end
  :: exists(target) && end[target] == moving_begin -> end[target] = moving_end
  :: else -> begin[target] = moving_begin
  fi;
  restart(target); phase = activated
}

inline end_move() {
  if :: !exists(source) -> begin[source] = 0; end[source] = 0 :: else fi;
  phase = idle; source = 0; target = 0; moving_begin = 0; moving_end = 0
}

inline release() {
  drop_range(source); restart(source); end_move()
}

inline roll_back() {
  drop_range(target);
  end[source] = moving_end; restart(source); end_move()
}

/* -- the end -- */

/* From each state: once the move has ended, the processors spill every number, and remove every staging row. */
inline settle() {
  if :: phase == activated -> release() :: phase != activated && phase != idle -> roll_back() :: else fi;
  for (each : 0 .. PARTITIONS - 1) {
    do :: spill_oldest(each); if :: slot == ROWS -> break :: else fi od;
    for (actor : begin[each] .. end[each] - 1) { assert(spilled_at(each, actor) == written[actor]) }
  };
  for (i : 0 .. ROWS - 1) { assert(!rows[i].sequence) };
  skip
}

/* -- all actions -- */

#define may_move (phase == idle && moves < MOVES)
#define unused (!exists(0) -> 0 : (!exists(1) -> 1 : 2))
#define owner(h) (serves(0, h) -> 0 : (serves(1, h) -> 1 : 2))
#define is_boundary(h) (owner(h - 1) != owner(h))

#define processor_actions(p) \
  :: d_step { exists(p) -> spill_oldest(p) } \
  :: d_step { exists(p) && is_running[p] && batches < BATCHES -> stage(p) } \
  :: d_step { exists(p) -> restart(p) }

/* A split moves the upper keys. A merge moves either neighbour. */
#define move_actions(h) \
  :: d_step { may_move && !is_boundary(h) -> begin_move(owner(h), unused, h) } \
  :: d_step { may_move && is_boundary(h) -> begin_move(owner(h), owner(h - 1), h) } \
  :: d_step { may_move && is_boundary(h) -> begin_move(owner(h - 1), owner(h), begin[source]) }

init {
  end[0] = HASHES;
  do
  processor_actions(0)
  processor_actions(1)
  processor_actions(2)
  move_actions(1)
  move_actions(2)
  :: d_step { phase == begun -> fence() }
  :: d_step { phase == fenced -> copy_shared_rows(); phase = snapshot_taken }
  :: d_step { phase == snapshot_taken -> copy_range() }
  :: d_step { phase == copied -> activate() }
  :: d_step { phase == activated -> release() }
  :: d_step { phase != idle && phase != activated -> roll_back() }
  :: d_step { check_owners() }
  :: d_step { settle() }
  od
}

/* A split moves a range of keys from a source to a target, while a client writes them. Leaders of partition 0 and of the
 * source change. Clients use old maps. A log is reliable: each entry takes effect once, in one order. docs/internals/models.md maps
 * each action to the code.
 *
 * A message may be delivered at any time after its sender could have sent it, any number of times, or never. So a former
 * leader of partition 0 never stops, and the model needs no process for it. */

#ifndef OPERATIONS
#define OPERATIONS 1  /* The second one begins after the roll-back of the first. */
#endif
#ifndef ATTEMPTS
#define ATTEMPTS 2    /* Number of copies, by any leaders of partition 0. At most 3. */
#endif
#ifndef WRITES
#define WRITES 2
#endif
#define PARTS 3       /* Maximum number of parts of an attempt. */
#define ALL ((1 << WRITES) - 1)

/* Phases of an operation in the map. */
#define none 0
#define copying 1
#define fencing 2
#define committed 3
#define done 4
#define rolling_back 5
#define over 6

/* Partition 0. */
byte now_runs;                          /* Present operation. */
byte phase[OPERATIONS + 1];
bit fence_sent[OPERATIONS + 1];
bit commit_sent[OPERATIONS + 1];

/* Attempts, as their leaders of partition 0 know them. */
byte attempts;
byte operation_of[ATTEMPTS + 1];
byte taken[ATTEMPTS + 1];               /* Number of parts that the source has served. */
byte confirmed[ATTEMPTS + 1];           /* Number of parts that the target has confirmed. */
bit has_last[ATTEMPTS + 1];             /* 1: the last taken part completes the import. */
byte data[(ATTEMPTS + 1) * PARTS];
#define part(a, n) ((a) * PARTS + (n))

/* The source's log. */
byte fence;                             /* Operation with the current fence. 0: none. */
byte source_over;                       /* Last operation that has ended in the source. */
bit owns = 1;
byte source_content;                    /* A bit for each write. */
byte machine;                           /* Writes that the state machine of its leader has applied. */

/* The export on the source's leader. */
byte exports;                           /* Its attempt. 0: none. */
bit is_named;                           /* 1: the cursor of the attempt names this export. */
byte served;                            /* Number of parts that the state machine has given. */
byte changed;                           /* Writes behind its cursor since the last part. */
byte response;                            /* The last part, for a retried request. */
bit response_is_last;

/* Logs of the targets, one per operation. */
byte attempt[OPERATIONS + 1];
bit complete[OPERATIONS + 1];
bit serves[OPERATIONS + 1];
byte target_content[OPERATIONS + 1];

byte writes;
byte acknowledged;                      /* A bit for each acknowledged write. */

#define source_takes (owns && fence == 0)
/* The data of the first part. Attempts divide the data differently, so parts of different attempts do not match. */
#define half(a) ((a) % 2 == 0 -> 1 : ALL - 1)

inline check() {
  assert(!(source_takes && (serves[1] || serves[OPERATIONS])));
  assert(!(OPERATIONS > 1 && serves[1] && serves[OPERATIONS]));
  assert(!source_takes || (acknowledged & ~source_content) == 0);
  assert(!serves[1] || (acknowledged & ~target_content[1]) == 0);
  assert(!serves[OPERATIONS] || (acknowledged & ~target_content[OPERATIONS]) == 0);
  /* After the operation, the keys have the expected owner. */
  assert(phase[now_runs] != over || source_takes);
  assert(phase[now_runs] != done || (serves[now_runs] && fence == 0));
  /* A committed operation can be completed. */
  assert(phase[now_runs] != committed || complete[now_runs])
}

inline end_export() {
  exports = 0; is_named = 0; served = 0; changed = 0; response = 0; response_is_last = 0
}

/* -- partition 0: an entry takes effect only in the phase that it names -- */

#define may_roll_back (phase[now_runs] == copying || phase[now_runs] == fencing)

/* The leader may ask for the fence at any moment, so safety does not depend on what the state machine says is left. */
#define map_steps \
  :: d_step { phase[now_runs] == copying -> phase[now_runs] = fencing; fence_sent[now_runs] = 1 } \
  :: d_step { phase[now_runs] == fencing && commit_sent[now_runs] -> phase[now_runs] = committed; check() } \
  :: d_step { phase[now_runs] == committed && !owns -> phase[now_runs] = done; check() } \
  :: d_step { may_roll_back -> phase[now_runs] = rolling_back } \
  :: d_step { phase[now_runs] == rolling_back && source_over == now_runs -> phase[now_runs] = over; check() } \
  :: d_step { phase[now_runs] == over && now_runs < OPERATIONS -> now_runs++; phase[now_runs] = copying } \
  :: d_step { may_roll_back && attempts < ATTEMPTS -> attempts++; operation_of[attempts] = now_runs }

/* -- the source -- */

#ifdef LATE_FENCE
#define may_fence(o) (fence_sent[o] && fence == 0 && owns)
#else
#define may_fence(o) (fence_sent[o] && fence == 0 && (o) > source_over)
#endif

/* An unfence also takes effect before the fence, which must not take effect later. */
#define source_steps(o) \
  :: d_step { may_fence(o) -> fence = o; check() } \
  :: d_step { phase[o] == rolling_back && (o) > source_over -> source_over = o; fence = 0; end_export(); check() } \
  :: d_step { serves[o] && fence == (o) -> \
       source_over = o; fence = 0; owns = 0; source_content = 0; machine = 0; end_export(); check() }

inline machine_applies() {
  machine != source_content ->
  changed = changed | ((source_content & ~machine) & (served == 0 -> 0 : (served == 1 -> half(exports) : ALL)));
  machine = source_content
}

/* The next leader has applied all entries. The former one may get them as a snapshot, and then lead again. */
inline leader_changes() {
  exports != 0 ->
  machine = source_content;
#ifndef EXPORT_OUTLIVES_TERM
  end_export()
#endif
}

#ifdef FENCE_NOT_APPLIED
#define is_fenced (fence == operation_of[exports])
#else
#define is_fenced (fence == operation_of[exports] && machine == source_content)
#endif

inline machine_exports() {
  response = changed | (served == 0 -> machine & half(exports) : (served == 1 -> machine & ~half(exports) : 0));
#ifdef LAST_WITHOUT_FENCE
  response_is_last = served > 0;
#else
  response_is_last = served > 0 && is_fenced;
#endif
  changed = 0;
  served++
}

#ifdef CURSOR_OF_ANY_EXPORT
#define fits(a) (exports == (a))
#else
#define fits(a) (exports == (a) && is_named)
#endif

/* The first request of a later attempt replaces an export. */
inline export_begins(a) {
  a <= attempts && a > exports && operation_of[a] > source_over ->
  end_export(); exports = a; machine_exports()
}

inline export_continues(a) {
  fits(a) && taken[a] >= served && served < PARTS && !response_is_last -> machine_exports()
}

/* A response may be lost. A retried request gets the same one. */
inline response_arrives(a) {
  exports == a && taken[a] + 1 == served && (taken[a] == 0 || fits(a)) ->
  data[part(a, taken[a])] = response; has_last[a] = response_is_last; taken[a]++; is_named = 1
}

inline request_repeats(a) {
#ifdef REPETITION_IS_NEW
  fits(a) && served > 1 -> served--; machine_exports()
#else
  false
#endif
}

/* -- the targets -- */

#ifdef ATTEMPT_REPLACES_COMPLETE
#define is_final(o, a) (complete[o] && attempt[o] == (a))
#else
#define is_final(o, a) complete[o]
#endif

/* A later attempt replaces an incomplete import, but not a complete one. */
inline target_imports(a, o) {
  confirmed[a] < taken[a] && !serves[o] && phase[o] != over &&
    (is_final(o, a) || a == attempt[o] || (a > attempt[o] && confirmed[a] == 0)) ->
  if
  :: is_final(o, a)
  :: else ->
     target_content[o] = (confirmed[a] == 0 -> 0 : target_content[o]) | data[part(a, confirmed[a])];
     attempt[o] = a;
     complete[o] = has_last[a] && confirmed[a] + 1 == taken[a]
  fi;
  confirmed[a]++;
  commit_sent[o] = commit_sent[o] || (has_last[a] && confirmed[a] == taken[a]);
  check()
}

#define attempt_steps(a) \
  :: d_step { export_begins(a) } \
  :: d_step { export_continues(a) } \
  :: d_step { response_arrives(a) } \
  :: d_step { request_repeats(a) } \
  :: d_step { target_imports(a, operation_of[a]) }

/* -- the client of the moving keys: it asks any partition, because its map may have any age -- */

inline client_writes(content) {
  content = content | (1 << writes); acknowledged = acknowledged | (1 << writes); writes++; check()
}

#define target_steps(o) \
  :: d_step { phase[o] == committed && complete[o] && !serves[o] -> serves[o] = 1; check() } \
  :: d_step { writes < WRITES && serves[o] -> client_writes(target_content[o]) }

init {
  d_step { now_runs = 1; phase[1] = copying }
end:
  do
  map_steps
  source_steps(1)
  source_steps(OPERATIONS)
  :: d_step { machine_applies() }
  :: d_step { leader_changes() }
  :: d_step { writes < WRITES && source_takes -> client_writes(source_content) }
  attempt_steps(1)
  attempt_steps((ATTEMPTS + 1) / 2)
  attempt_steps(ATTEMPTS)
  target_steps(1)
  target_steps(OPERATIONS)
  od
}

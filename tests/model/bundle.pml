/* Two channels share a bundle and the queue of their receivers' host. The first receiver may be stuck forever, which must not
 * hold up the second. docs/internals/models.md maps each action to the code. -DBUG=NAME seeds a bug. */

#ifndef BUG
#define BUG 0
#endif

mtype = { BUNDLE_WAITS_FOR_ALL, RETRY_IS_QUEUED, ERROR_FAILS_BUNDLE }

#define messages 3    /* For each channel. */
#define capacity 2    /* Pushes in the host's queue. */

#define stuck 0
#define healthy 1

/* Phases of a channel's push. */
#define idle 0
#define pending 1
#define finished 2
#define failed 3

byte made[2], handled[2], acknowledged[2];
byte phase[2];
byte queued[2];
bit is_shared;                          /* 1: both pushes are in one bundle. */
bit is_blocked;                         /* 1: the first receiver is suspended, or its release cannot read the message. */
hidden byte turns;

#define may_push(c) (phase[c] == idle && acknowledged[c] < made[c])

/* A push has one message. A retry joins the original. */
inline push(c) {
  phase[c] = pending;
  if
  :: queued[c] && BUG != RETRY_IS_QUEUED
  :: else -> if :: queued[stuck] + queued[healthy] < capacity -> queued[c]++ :: else -> phase[c] = failed fi
  fi;
  skip
}

inline flush() {
  is_shared = is_shared || (may_push(stuck) && may_push(healthy));
  if :: may_push(stuck) -> push(stuck) :: else fi;
  if :: may_push(healthy) -> push(healthy) :: else fi;
  skip
}

#define blocks(c) (c == stuck && is_blocked)

inline run_batch(c) {
  queued[c] = 0;
  handled[c] = (blocks(c) -> handled[c] : acknowledged[c] + 1);
  phase[c] = (phase[c] != pending -> phase[c] : (blocks(c) -> failed : finished))
}

#define has_phase(c, p) (phase[c] == p || (is_shared && phase[1 - c] == p))
#define may_respond(c) (phase[c] != idle && !(BUG == BUNDLE_WAITS_FOR_ALL && has_phase(c, pending)))
#define acknowledge(c) acknowledged[c] = (phase[c] == finished -> handled[c] : acknowledged[c])

inline end_bundle(c) {
  phase[c] = idle; phase[1 - c] = (is_shared -> idle : phase[1 - c]); is_shared = 0
}

inline respond(c) {
  if
  :: BUG == ERROR_FAILS_BUNDLE && has_phase(c, failed)
  :: else -> acknowledge(c); if :: is_shared -> acknowledge(1 - c) :: else fi
  fi;
  end_bundle(c)
}

/* From each state: the first receiver stays blocked, or is so slow that its batch never ends. */
inline settle() {
  for (turns : 0 .. messages) {
    flush();
    if :: queued[stuck] && is_blocked -> run_batch(stuck) :: else fi;
    if :: queued[healthy] -> run_batch(healthy) :: else fi;
    if :: may_respond(healthy) -> respond(healthy) :: else fi
  };
  assert(acknowledged[healthy] == made[healthy])
}

#define actions_of(c) \
  :: d_step { made[c] < messages -> made[c]++ } \
  :: d_step { queued[c] -> run_batch(c) } \
  :: d_step { may_respond(c) -> respond(c) } \
  :: d_step { end_bundle(c) }                                                  /* the response is lost */

init {
end:
  do
  actions_of(stuck)
  actions_of(healthy)
  :: d_step { flush() }
  :: is_blocked = !is_blocked
  :: d_step { settle() }
  od
}

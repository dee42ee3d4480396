/* Two actors in different partitions each coordinate a transaction that enlists the other. Transaction t belongs to actor t, and 0
 * is the older one. A sent message stays available, so it may arrive at any time, repeatedly, or never. docs/internals/models.md#transactions maps each action to
 * the code. -DBUG=NAME seeds a bug. */

#ifndef BUG
#define BUG 0
#endif
#ifndef ATTEMPTS
#define ATTEMPTS 2
#endif
#ifndef INTENTS
#define INTENTS 2   /* For each transaction. */
#endif
#ifndef FAULTS
#define FAULTS 1
#endif
#ifndef WRITES
#define WRITES 1    /* 0: the participants only read. */
#endif

mtype = { STALE_VOTE, COMMIT_BY_ATTEMPT, QUERY_WITHOUT_BARRIER, CONFIRMATION_WITHOUT_BARRIER, QUERY_IGNORES_COMMITTING,
          DECISION_NOT_INHERITED, DECISION_WAITS_FOR_RESUME, READ_PAST_LOCK, RUN_PAST_LOCK, READER_WITHOUT_LOCK, YOUNGER_WAITS,
          VOTE_TIME_IGNORED, DECISION_TIME_IGNORED, CONFIRMATION_TIME_IGNORED }

/* Phases of a coordinator. They are in memory only. */
#define idle 0
#define preparing 1
#define committing 2

typedef transaction {
  /* At the coordinator. */
  byte phase, attempt, own_version, chosen;
  bit is_committed;
  byte decision;                  /* The intent that the decision row names, or 0 without a row. */
  bit is_delivering;
  byte known_to_deposed;          /* 1 + the last attempt that a deposed leader knows, or 0 without such a leader. */
  /* At the participant. */
  byte intent, intents, applied;
  byte attempt_of[INTENTS + 2];   /* By intent. Each of these has been sent as a vote. */
  byte version_of[INTENTS + 2];
  /* Messages. */
  byte declined, aborted;         /* Sets of attempts. */
  bit is_confirmed;
  /* The backup: which messages were sent after the cut, and the rows at the cut. */
  byte late_votes;
  bit is_decision_late, is_confirmation_late;
  byte cut_committed, cut_decision, cut_intent, cut_applied
}

transaction txn[2];
byte version[2], faults;
bit is_suspended[2], is_past_cut[2];
hidden byte turns, side, id;

#define has(set, member) ((set >> member) & 1)
#define is_held(actor) (txn[actor].phase != idle)
#define has_intent(actor) (txn[1 - (actor)].intent != 0)

/* -- the backup ------------------------------------------------------------------------------------------------------------- */

#define is_atomic(committed, decision, intent, applied) \
  (applied + (intent != 0 && intent == decision) == committed)

inline pass_cut(actor) {
  if
  :: !is_past_cut[actor] ->
    is_past_cut[actor] = 1;
    txn[actor].cut_committed = txn[actor].is_committed;
    txn[actor].cut_decision = txn[actor].decision;
    txn[1 - (actor)].cut_intent = txn[1 - (actor)].intent;
    txn[1 - (actor)].cut_applied = txn[1 - (actor)].applied
  :: else
  fi;
  skip
}

inline advance_clock(actor, is_late) {
  if :: is_late -> pass_cut(actor) :: else fi;
  skip
}

/* -- the coordinator -------------------------------------------------------------------------------------------------------- */

#define may_begin(t) (txn[t].phase == idle && !txn[t].is_committed && txn[t].attempt < ATTEMPTS && !is_suspended[t] \
                      && (!has_intent(t) || BUG == RUN_PAST_LOCK))

inline begin_attempt(t) {
  txn[t].attempt++;
  txn[t].own_version = version[t];
  txn[t].phase = preparing
}

inline abort_attempt(t) {
  txn[t].phase = idle;
  txn[t].aborted = txn[t].aborted | (1 << txn[t].attempt)
}

#define counts_vote(t, i) (txn[t].phase == preparing && i <= txn[t].intents \
                           && (txn[t].attempt_of[i] == txn[t].attempt || BUG == STALE_VOTE))

inline vote_arrives(t, i) {
  advance_clock(t, has(txn[t].late_votes, i) && BUG != VOTE_TIME_IGNORED);
  txn[t].chosen = i;
  txn[t].phase = committing
}

/* Both handlers must have seen the current states, which makes this the serialization point. */
inline commit_batch(t) {
  assert(txn[t].own_version == version[t] && txn[t].version_of[txn[t].chosen] == version[1 - t]);
  version[t]++;
  txn[t].is_committed = 1;
  txn[t].decision = txn[t].chosen;
  txn[t].is_delivering = 1;
  txn[t].is_decision_late = is_past_cut[t];
  txn[t].phase = idle
}

inline confirmation_arrives(t) {
  advance_clock(t, txn[t].is_confirmation_late && BUG != CONFIRMATION_TIME_IGNORED);
  txn[t].decision = 0;
  txn[t].is_delivering = 0
}

#define is_open(t, a) (a == txn[t].attempt && (txn[t].phase == preparing || txn[t].decision != 0 \
                                               || (txn[t].phase == committing && BUG != QUERY_IGNORES_COMMITTING)))
#define is_unknown_to_deposed(t, a) (txn[t].known_to_deposed != 0 && a >= txn[t].known_to_deposed)

inline abort_query(t) {
  id = txn[t].attempt_of[txn[t].intent];
  if
  :: !is_open(t, id) || (BUG == QUERY_WITHOUT_BARRIER && is_unknown_to_deposed(t, id)) ->
    txn[t].aborted = txn[t].aborted | (1 << id)
  :: else
  fi;
  skip
}

/* A failover, a split or a merge. The new processor has only the rows, and a batch in flight has committed before or never does. */
inline replace_processor(actor) {
  faults++;
  txn[actor].phase = idle;
  txn[actor].known_to_deposed = txn[actor].attempt + 1;
  txn[actor].is_delivering = (txn[actor].decision != 0 && BUG != DECISION_NOT_INHERITED)
}

/* -- the participant -------------------------------------------------------------------------------------------------------- */

/* A prepare that waits is one that has not arrived yet. */
inline prepare_arrives(t, a) {
  if
  :: txn[t].intent != 0 || is_suspended[1 - t] || (is_held(1 - t) && t == 1 && BUG != YOUNGER_WAITS) ->
    txn[t].declined = txn[t].declined | (1 << a)
  :: else ->
    if
    :: !is_held(1 - t) ->
      txn[t].intents++;
      txn[t].intent = (BUG == READER_WITHOUT_LOCK -> 0 : txn[t].intents);
      txn[t].attempt_of[txn[t].intents] = a;
      txn[t].version_of[txn[t].intents] = version[1 - t];
      txn[t].late_votes = txn[t].late_votes | (is_past_cut[1 - t] << txn[t].intents)
    :: else
    fi
  fi;
  skip
}

#define takes_decisions(t) (!is_suspended[1 - t] || BUG != DECISION_WAITS_FOR_RESUME)
#define may_abort(t) (txn[t].intent != 0 && has(txn[t].aborted, txn[t].attempt_of[txn[t].intent]) && takes_decisions(t))

inline confirm(t) {
  txn[t].is_confirmation_late = (txn[t].is_confirmed -> txn[t].is_confirmation_late : is_past_cut[1 - t]);
  txn[t].is_confirmed = 1
}

inline decision_arrives(t) {
  advance_clock(1 - t, txn[t].is_decision_late && BUG != DECISION_TIME_IGNORED);
  if
  :: txn[t].intent == txn[t].chosen ||
     (BUG == COMMIT_BY_ATTEMPT && txn[t].intent != 0 && txn[t].attempt_of[txn[t].intent] == txn[t].attempt) ->
    version[1 - t] = version[1 - t] + WRITES;
    txn[t].applied++;
    txn[t].intent = 0
  :: else
  fi;
  confirm(t)
}

/* -- properties ------------------------------------------------------------------------------------------------------------- */

inline check(t) {
  assert(BUG == READER_WITHOUT_LOCK || is_atomic(txn[t].is_committed, txn[t].decision, txn[t].intent, txn[t].applied));
  assert(!is_past_cut[0] || !is_past_cut[1] ||
         is_atomic(txn[t].cut_committed, txn[t].cut_decision, txn[t].cut_intent, txn[t].cut_applied));
  /* A read of the participant shows a transaction whose caller may have its response. */
  assert(!WRITES || (txn[t].intent != 0 && BUG != READ_PAST_LOCK) || txn[t].applied == txn[t].is_committed)
}

#define has_vote(t) (txn[t].intent != 0 && counts_vote(t, txn[t].intent))

/* From each state, and without a timeout or a resume: every attempt ends, and no lock or decision remains. */
inline heal() {
  for (turns : 1 .. 6) {
    side = turns % 2;
    if :: txn[side].phase == preparing && !has_vote(side) -> id = txn[side].attempt; prepare_arrives(side, id) :: else fi;
    if :: has_vote(side) -> id = txn[side].intent; vote_arrives(side, id) :: else fi;
    if :: txn[side].phase == preparing && has(txn[side].declined, txn[side].attempt) -> abort_attempt(side) :: else fi;
    if :: txn[side].phase == committing -> commit_batch(side) :: else fi;
    if :: txn[side].is_delivering && takes_decisions(side) -> decision_arrives(side); confirmation_arrives(side) :: else fi;
    if :: txn[side].intent != 0 -> abort_query(side) :: else fi;
    if :: may_abort(side) -> txn[side].intent = 0 :: else fi
  };
  assert(BUG == READER_WITHOUT_LOCK ||
         (!is_held(0) && !is_held(1) && !has_intent(0) && !has_intent(1) && txn[0].decision + txn[1].decision == 0))
}

#define actions_of(t) \
  :: d_step { may_begin(t) -> begin_attempt(t) } \
  :: d_step { txn[t].phase != idle -> abort_attempt(t) }                    /* a vote, a timeout or a discarded batch */ \
  :: d_step { txn[t].attempt >= 1 && txn[t].intents < INTENTS -> prepare_arrives(t, 1) } \
  :: d_step { txn[t].attempt >= 2 && txn[t].intents < INTENTS -> prepare_arrives(t, 2) } \
  :: d_step { counts_vote(t, 1) -> vote_arrives(t, 1) } \
  :: d_step { counts_vote(t, 2) -> vote_arrives(t, 2) } \
  :: d_step { txn[t].phase == committing -> commit_batch(t) } \
  :: d_step { txn[t].is_committed && takes_decisions(t) -> decision_arrives(t) } \
  :: d_step { txn[t].is_committed && txn[1 - t].known_to_deposed != 0 && BUG == CONFIRMATION_WITHOUT_BARRIER -> confirm(t) } \
  :: d_step { txn[t].is_delivering && txn[t].is_confirmed -> confirmation_arrives(t) } \
  :: d_step { txn[t].intent != 0 -> abort_query(t) } \
  :: d_step { may_abort(t) -> txn[t].intent = 0 } \
  :: d_step { faults < FAULTS -> replace_processor(t) } \
  :: d_step { faults < FAULTS && !is_suspended[t] -> faults++; is_suspended[t] = 1 } \
  :: d_step { check(t) }

init {
end:
  do
  actions_of(0)
  actions_of(1)
  :: d_step { !WRITES && version[1] == 0 && !is_held(1) && !has_intent(1) -> version[1]++ }   /* a plain request */
#ifdef BACKUP
  :: d_step { pass_cut(0) }
  :: d_step { pass_cut(1) }
#endif
  :: d_step { heal() }; break
  od
}

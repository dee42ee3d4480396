/* One channel between two partitions, whose messages and receipts are staged: rules 11 to 15. It continues channel.pml, and
 * has the same clocks. docs/internals/models.md maps each action to the code.
 *
 * Options:
 *   -DRECEIVER    the faults and all intermediate steps are at the receiver. By default they are at the sender
 *   -DBACKUP      a backup has the entries before time `cut`, which each clock may pass at any moment. No push is late
 *   -DBUG=NAME    seeds a bug
 *
 * Numbers rise with the ids, as in channel.pml. So a receipt is the id of its message. A set has a bit for each id. */

#ifndef COUNT
#define COUNT 2       /* Number of messages. At most 3. Their ids begin at 1. */
#endif
#ifndef FAULTS
#define FAULTS 1      /* Number of failed batches of the sender, crashes, leader changes, splits and merges. */
#endif
#ifndef BUG
#define BUG 0
#endif

mtype = { CHECK_IGNORES_STAGED, CHECK_IGNORES_OBSOLETE, COPY_AFTER_READ, NEWEST_ROW_FIRST, STORED_RECEIPT_FIRST,
          STORED_RECEIPT_ADMITS, CHECK_DROPS_SUCCESSOR, RUN_BEFORE_SPILL, INHERITED_NEWEST_FIRST, FIRST_IGNORES_STAGED,
          SPILL_LOWERS_COUNT, NEWEST_NOT_RAISED, NEWEST_STARTS_AT_ZERO, PUSH_TIME_IGNORED, CHECK_IGNORES_STORED,
          QUERY_TIME_IGNORED, LOAD_WITHOUT_BARRIER, SPILL_KEEPS_PROOF, RUN_MISSES_SPILL }

#define bit_of(id) ((1 << (id)) >> 1)
#define up_to(id) ((1 << (id)) - 1)
#define lowest(ids) ((ids) & 1 -> 1 : ((ids) & 2 -> 2 : ((ids) & 4 -> 3 : 0)))
#define highest(ids) ((ids) & 4 -> 3 : ((ids) & 2 -> 2 : (ids) & 1))
#define size_of(ids) (((ids) & 1) + ((ids) >> 1 & 1) + ((ids) >> 2))
#define raise(x, to) x = ((to) > x -> (to) : x)

#define sender 0
#define receiver 1

byte clock[2];
byte log_time[2];                       /* Time of the last entry, from which the next leader's clock starts. */
byte faults;

byte made, handled;                     /* Numbers of the committed sends and handlers. */
byte number_of[4];

/* The stores. The sender stages messages, and the receiver receipts. */
byte staged[2];
byte row_ends[2];                       /* Set of the last ids of the staging rows. */
byte stored;                            /* Set of the messages with a row of their own. */
byte stored_count;                      /* The record's bound on the outbox. */
byte receipt;                           /* The one with a row of its own. 0: none. */

/* Both processors. The last three sets are within `known`. */
bit is_starting[2];
byte known[2];                          /* What the staging area has in memory. */
byte obsolete[2];
byte leaving[2];                        /* The removal of their staging row is queued. */
byte spilled[2];                        /* That removal keeps them. */
chan cleanup[2] = [6] of { byte, byte };  /* A staging row to remove, or else a set of stored messages. */
bit is_applied[2];                      /* The store has applied the first item, but the processor does not know yet. */

/* The sender's processor. */
byte count;                             /* The cached `stored_count`. */
byte uncommitted;
byte first;                             /* Set of the messages whose `none_stored_at` is current. */
bit is_running, has_spilled_in_run;
byte job_count, job_staged, job_overlay;
byte mark;                              /* Last acknowledged id. */
bit is_loading;
byte head, as_of;                       /* The push in flight. While it loads, the copies of the staged messages. */
byte former_copies, former_as_of;       /* Of a deposed host, which continues to run. */

/* The network keeps one push for later. Others arrive at once, or never. */
byte late_envelopes, late_as_of;
byte handled_at[4];                     /* By message: `cut` if it was handled after the backup, else 0. */

/* The receiver's processor. */
byte newest_stored;
byte horizon;
byte queued;                            /* Envelopes of the push that is queued or running. */
bit is_fresh;
byte checked, query_time;               /* The receipt whose message a query has not found. */
bit is_check_staged;
byte expired;                           /* The stored receipt whose removal is queued. */

#define cut 32
byte saved_made, saved_outbox, saved_handled, saved_receipt;

hidden byte turns, side, row, erased, found;

#define outbox (stored | staged[sender])
#define latest_receipt (staged[receiver] -> highest(staged[receiver]) : receipt)

/* Each message is handled or in the outbox, and the receipt covers exactly the handled ones there. */
#define is_consistent(m, o, h, r) ((h) <= (m) && (up_to(h) | (o)) == up_to(m) && ((o) & up_to(h)) == ((o) & up_to(r)))

inline append(h) {
  log_time[h] = clock[h];
  assert(is_consistent(made, outbox, handled, latest_receipt));
#ifdef BACKUP
  if
  :: clock[h] < cut && h == sender -> saved_made = made; saved_outbox = outbox
  :: clock[h] < cut && h == receiver -> saved_handled = handled; saved_receipt = latest_receipt
  :: else
  fi;
  assert(is_consistent(saved_made, saved_outbox, saved_handled, saved_receipt))
#endif
}

/* -- the staging area of either side -- */

#define oldest_row(h, ids) ((ids) & up_to(lowest((ids) & row_ends[h])))
#define newest_row(h, ids) ((ids) & ~up_to(highest((ids) & row_ends[h] & ~bit_of(highest(ids)))))
#define open_rows(h) (known[h] & ~leaving[h])

inline stage(h, ids) {
  staged[h] = staged[h] | (ids); row_ends[h] = row_ends[h] | bit_of(highest(ids));
  known[h] = known[h] | (ids)
}

/* Any moment may be the end of its lifetime. */
inline remove_oldest(h) {
  row = (BUG == NEWEST_ROW_FIRST -> newest_row(h, open_rows(h)) : oldest_row(h, open_rows(h)));
  leaving[h] = leaving[h] | row;
  spilled[h] = spilled[h] | row & ~obsolete[h];
  cleanup[h] ! row, 0
}

inline spill(h, kept) {
  staged[h] = staged[h] & ~row; row_ends[h] = row_ends[h] & ~row;
  if
  :: h == sender -> stored = stored | (kept); clock[sender] = clock[sender] + ((kept) != row)
  :: h == receiver && (kept) -> receipt = highest(kept)
  :: else
  fi
}

/* A batch that fails leaves its items in the queue, which is the same as a late one. */
inline apply_cleanup(h) {
  cleanup[h] ? <row, erased>;
  spill(h, row & spilled[h]);
  stored = stored & ~erased; clock[sender] = clock[sender] + (erased != 0);
  is_applied[h] = 1;
  append(h)
}

inline finish_cleanup(h) {
  cleanup[h] ? row, erased;
  if
  :: h == sender ->
     found = size_of((BUG == SPILL_LOWERS_COUNT -> row : row & ~spilled[sender]));
     assert(count >= found);
     count = count - found;
     found = (row & spilled[sender]) != 0;
     first = (found && BUG != SPILL_KEEPS_PROOF -> 0 : first & ~row);
     has_spilled_in_run = is_running && (has_spilled_in_run || found) && BUG != RUN_MISSES_SPILL;
     mark = (len(cleanup[sender]) == 0 && !head && !is_loading -> 0 : mark)        /* the idle channel is forgotten */
  :: h == receiver && (row & spilled[receiver]) && BUG != NEWEST_NOT_RAISED -> raise(newest_stored, number_of[highest(row)])
  :: else
  fi;
  known[h] = known[h] & ~row; obsolete[h] = obsolete[h] & ~row;
  leaving[h] = leaving[h] & ~row; spilled[h] = spilled[h] & ~row;
  is_applied[h] = 0
}

/* A new processor spills one inherited row, or else begins to serve. */
inline continue_startup(h) {
  if
  :: staged[h] && BUG != RUN_BEFORE_SPILL ->
     row = (BUG == INHERITED_NEWEST_FIRST -> newest_row(h, staged[h]) : oldest_row(h, staged[h]));
     spill(h, row); append(h)
  :: else ->
     is_starting[h] = 0;
     newest_stored = (h == sender -> newest_stored : (BUG == NEWEST_STARTS_AT_ZERO -> 0 : clock[receiver]))
  fi;
  skip
}

/* -- the sender -- */

#define sent (made + size_of(uncommitted))

/* A run may be ahead of the log, as after a local message. */
inline start_run() {
  is_running = 1; job_count = count; job_overlay = uncommitted;
  job_staged = (count > 0 && BUG != FIRST_IGNORES_STAGED -> size_of(known[sender]) : 0)
}

inline end_run() {
  is_running = 0; has_spilled_in_run = 0; job_count = 0; job_staged = 0; job_overlay = 0
}

#define had_none_stored (job_count == job_staged || (job_staged == 0 && !stored && !job_overlay))

inline finish_run() {
  found = sent + 1;
  uncommitted = uncommitted | bit_of(found);
  first = first | (had_none_stored && !has_spilled_in_run -> bit_of(found) : 0);
  count = (had_none_stored && job_staged == 0 -> 0 : job_count) + 1;
  end_run()
}

inline commit_sends() {
  stage(sender, uncommitted);
  do :: made < highest(uncommitted) -> made++; clock[sender]++; number_of[made] = clock[sender] :: else -> break od;
  uncommitted = 0; stored_count = count;
  append(sender)
}

inline discard_sends() {
  first = first & ~uncommitted; uncommitted = 0; count = stored_count;
  end_run()
}

#define open_messages (known[sender] & ~obsolete[sender])
#define unacknowledged (stored & ~up_to(mark))
#define loaded(rows, copies) ((rows) | (copies) & ~up_to(highest(rows)))
#define may_push (!is_starting[sender] && !head && !is_loading && (open_messages || unacknowledged))

/* It gets the latest `as_of` that the code can give it. An earlier one could only make it stale. */
inline start_push() {
  as_of = log_time[sender];
  is_loading = !(first & known[sender]);
  head = (is_loading && BUG == COPY_AFTER_READ -> unacknowledged : open_messages)
}

inline finish_load() {
  head = (!is_loading -> head : (BUG == COPY_AFTER_READ -> loaded(head, open_messages) : loaded(unacknowledged, head)));
  is_loading = 0
}

inline drop_head() {
  head = 0; as_of = 0; is_loading = 0
}

#define is_pushing (head && !is_loading)

/* An acknowledged message leaves with its staging row, unless that spills it. */
inline response_arrives(id, time) {
  raise(clock[sender], time);
  found = highest(head & up_to(id));
  row = known[sender] & up_to(found) & ~obsolete[sender] & ~spilled[sender];
  erased = head & up_to((row -> lowest(row) - 1 : found));
  obsolete[sender] = obsolete[sender] | known[sender] & up_to(found);
  if :: erased -> mark = found; cleanup[sender] ! 0, erased :: else fi;
  drop_head()
}

/* -- the receiver -- */

#define push_arrives(envelopes, stamped, time) \
  queued = envelopes; is_fresh = stamped >= horizon; \
  raise(clock[receiver], (BUG == PUSH_TIME_IGNORED -> 0 : time))

inline end_push() {
  queued = 0; is_fresh = 0
}

#define uses_staged (known[receiver] && !(receipt && BUG == STORED_RECEIPT_FIRST))
#define looked_up (uses_staged -> highest(known[receiver]) : (number_of[lowest(queued)] > newest_stored -> 0 : receipt))
#define deliverable (is_fresh || (looked_up && BUG == STORED_RECEIPT_ADMITS) -> queued & ~up_to(looked_up) : 0)
#define may_run (!is_starting[receiver] && queued && deliverable)

/* The run and its commit are one step: while the push is queued, no receipt of its channel becomes obsolete. */
inline handle() {
  assert(found == (up_to(highest(found)) & ~up_to(handled)));    /* once, in order, and without a gap */
  do :: handled < highest(found) -> handled++; handled_at[handled] = clock[receiver] & cut :: else -> break od;
  obsolete[receiver] = known[receiver];
  stage(receiver, bit_of(handled));
  end_push();
  append(receiver)
}

#define overlooked (BUG == CHECK_IGNORES_STAGED -> staged[sender] : (BUG == CHECK_IGNORES_OBSOLETE -> obsolete[sender] : 0))
#define visible (staged[sender] & ~overlooked)
#define has_stored (stored && BUG != CHECK_IGNORES_STORED)
#define contains(id) (!has_stored && (!visible || (id) < lowest(visible)) -> 0 : (visible | stored) & bit_of(id))
#define open_receipt highest(open_rows(receiver) & ~obsolete[receiver])

inline serve_query(id, is_staged) {
  if
  :: !contains(id) -> checked = id; is_check_staged = is_staged; query_time = clock[sender]
  :: else
  fi;
  skip
}

inline end_query() {
  checked = 0; is_check_staged = 0; query_time = 0
}

inline query_returns() {
  if
  :: checked && !queued ->
     raise(clock[receiver], (BUG == QUERY_TIME_IGNORED -> 0 : query_time));
     raise(horizon, query_time);
     if
     :: !is_check_staged -> expired = checked
     :: is_check_staged && (checked == highest(known[receiver]) || BUG == CHECK_DROPS_SUCCESSOR) ->
        obsolete[receiver] = known[receiver]
     :: else
     fi
  :: else
  fi;
  end_query()
}

/* It may overtake the spills, which the code never lets it do. */
inline remove_receipt() {
  receipt = (receipt == expired -> 0 : receipt); expired = 0;
  append(receiver)
}

inline check_stored_receipt() {
  serve_query(receipt, 0); query_returns(); remove_receipt()
}

/* -- faults -- */

/* A crash, an election, a split or a merge. The new host may have a slower clock, but it has the time of the last entry. */
inline replace_processor(h) {
  do :: len(cleanup[h]) > 0 -> cleanup[h] ? _, _ :: else -> break od;
  known[h] = 0; obsolete[h] = 0; leaving[h] = 0; spilled[h] = 0; is_applied[h] = 0;
  clock[h] = log_time[h]; is_starting[h] = 1; faults++
}

inline replace_sender() {
  former_copies = open_messages; former_as_of = log_time[sender];
  replace_processor(sender); discard_sends(); drop_head();
  first = 0; mark = 0
}

inline replace_receiver() {
  replace_processor(receiver); end_push(); end_query();
  expired = 0; newest_stored = 0; horizon = clock[receiver]
}

/* -- the end -- */

inline drain(h) {
  do
  :: is_starting[h] -> continue_startup(h)
  :: is_applied[h] -> finish_cleanup(h)
  :: len(cleanup[h]) > 0 && !is_applied[h] -> apply_cleanup(h)
  :: open_rows(h) -> remove_oldest(h)
  :: else -> break
  od
}

/* From each state: all pushes and queries are lost, and the faults end. The deadlines alone must then finish all work. */
inline settle() {
  if :: uncommitted -> commit_sends() :: else fi;
  end_run(); drop_head(); end_push(); end_query();
  for (turns : 1 .. 3) {
    for (side : sender .. receiver) { drain(side) };
    if :: receipt -> check_stored_receipt() :: else fi;
    if
    :: may_push ->
       raise(clock[sender], clock[receiver]); append(sender);                     /* as after the response "stale" */
       start_push(); finish_load();
       push_arrives(head, as_of, clock[sender]);
       if :: may_run -> found = deliverable; handle(); queued = head :: else fi;
       found = looked_up; response_arrives(found, clock[receiver]); end_push()
    :: else
    fi
  };
  assert(handled == made && !outbox && !latest_receipt)
}

/* -- all actions -- */

#define may_fail (faults < FAULTS)

/* The earliest time that a push can carry. */
#define time_of(ids, stamped) (stamped > number_of[highest(ids)] -> stamped : number_of[highest(ids)])

#define staging_actions(h) \
  :: d_step { is_starting[h] -> continue_startup(h) } \
  :: d_step { open_rows(h) -> remove_oldest(h) } \
  :: d_step { len(cleanup[h]) > 0 && !is_applied[h] -> apply_cleanup(h) } \
  :: d_step { is_applied[h] -> finish_cleanup(h) }

/* Without -DRECEIVER, the receiver handles a push and spills its receipt at once. */
inline deliver(envelopes, stamped) {
  push_arrives(envelopes, stamped, time_of(envelopes, stamped));
#ifndef RECEIVER
  if :: may_run -> found = deliverable; handle(); drain(receiver) :: else -> end_push() fi;
  skip
#endif
}

init {
end:
  do
  :: d_step { append(sender) }
  :: d_step { is_pushing && !queued -> deliver(head, as_of) }
  :: d_step { late_envelopes && !queued -> deliver(late_envelopes, late_as_of) }
  :: d_step { is_pushing -> drop_head() }                                        /* the push or its response is lost */
  :: d_step { is_pushing && handled >= 1 -> response_arrives(1, handled_at[1]) }
  :: d_step { is_pushing && handled >= 2 -> response_arrives(2, handled_at[2]) }
  :: d_step { is_pushing && handled >= 3 -> response_arrives(3, handled_at[3]) }

#ifdef RECEIVER
  :: d_step { sent < COUNT -> start_run(); finish_run(); commit_sends() }
  :: d_step { may_push -> start_push(); finish_load() }
  :: d_step { len(cleanup[sender]) > 0 -> apply_cleanup(sender); finish_cleanup(sender) }
  :: d_step { len(cleanup[sender]) == 0 && known[sender] ->
              remove_oldest(sender); apply_cleanup(sender); finish_cleanup(sender) }

  :: d_step { may_run -> found = deliverable; handle() }
  :: d_step { may_run -> found = deliverable; found = bit_of(lowest(found)); handle() }    /* the next one is blocked */
  :: d_step { queued -> end_push() }                                             /* nothing to do, or the batch fails */
  :: d_step { open_receipt -> serve_query(open_receipt, 1) }
  :: d_step { receipt && !is_starting[receiver] -> serve_query(receipt, 0) }
  :: d_step { checked -> query_returns() }
  :: d_step { expired -> remove_receipt() }
  staging_actions(receiver)
  :: d_step { may_fail -> replace_receiver() }
#else
  :: d_step { !is_starting[sender] && !is_running && sent < COUNT -> start_run() }
  :: d_step { is_running -> finish_run() }
  :: d_step { uncommitted -> commit_sends() }
  :: d_step { may_push -> start_push() }
  :: d_step { is_loading -> finish_load() }
  staging_actions(sender)
  :: d_step { may_fail && uncommitted -> discard_sends(); faults++ }
  :: d_step { may_fail -> replace_sender() }

  /* The former host commits nothing more. It keeps its staged messages, while its replica follows the log. */
  :: d_step { former_copies -> late_envelopes = loaded(stored, former_copies); late_as_of = former_as_of }
  /* A split may have dropped the sender's rows from that replica. The read barrier then fails. */
  :: d_step { former_copies && BUG == LOAD_WITHOUT_BARRIER -> late_envelopes = former_copies; late_as_of = former_as_of }

  :: d_step { receipt -> check_stored_receipt() }
#endif

#ifdef BACKUP
  :: d_step { raise(clock[sender], cut) }
  :: d_step { raise(clock[receiver], cut) }
#else
  :: d_step { is_pushing -> late_envelopes = head; late_as_of = as_of }
#endif
  :: d_step { settle() }
  od
}

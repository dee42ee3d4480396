/* Copies of a disk, and the return with an empty one, as one peer sees them. docs/internals/models.md explains the model. */
#define STARTS 3   /* starts of processes, over both disks */
#define RENEWALS 2 /* renewals of one start */
#define PROMISES 2 /* votes or acknowledgements */
#define NONE 2

typedef Disk {
  bit id;
  byte start;                /* number of the last start */
  byte value[STARTS + 1];    /* random value of each start */
  byte renewals[STARTS + 1];
  bool has[PROMISES];
  bool exists;
  bool runs
}

typedef Start { byte number; byte value; byte renewals }

Disk disk[2];
Start known[2];        /* in the peer's memory, by id */
Start recorded[2];     /* on the peer's disk, by id */
Start when[PROMISES];  /* `known` at the time of each promise that the peer has counted */
bit by[PROMISES];
byte link = NONE;      /* disk of the connected process */
byte starts, promises, i;
bool is_copy;

#define KNOWN known[disk[d].id]
#define RECORDED recorded[disk[d].id]

#ifdef ANY_VALUE
#define OTHER_VALUE false
#else
#define OTHER_VALUE (disk[d].value[KNOWN.number] != KNOWN.value)
#endif

#define IS_OLDER (disk[d].start < KNOWN.number || OTHER_VALUE \
                  || (disk[d].start > KNOWN.number && disk[d].renewals[KNOWN.number] < KNOWN.renewals))

#ifdef NO_RECORD
#define MAY_TAKE true
#else
#define MAY_TAKE (RECORDED.number == KNOWN.number && RECORDED.renewals + 1 >= KNOWN.renewals)
#endif

/* The copy was made during the start of the promise, and lacks at most one renewal of that time. */
#define IS_YOUNG(p) (disk[d].value[when[p].number] == when[p].value && disk[d].renewals[when[p].number] + 1 >= when[p].renewals)

inline assign(to, from) {
  to.number = from.number; to.value = from.value; to.renewals = from.renewals
}

proctype host(byte d) {
end:
  do
  :: d_step { /* a process starts */
       disk[d].exists && !disk[d].runs && starts < STARTS ->
       starts++; disk[d].start++; disk[d].value[disk[d].start] = starts; disk[d].runs = true }
  :: d_step { /* it crashes */
       disk[d].runs -> disk[d].runs = false; link = (link == d -> NONE : link) }
  :: d_step { /* it renews its record */
       disk[d].runs && disk[d].renewals[disk[d].start] < RENEWALS -> disk[d].renewals[disk[d].start]++ }
  :: d_step { /* it presents its identity */
       disk[d].runs ->
       if
       :: IS_OLDER -> assert(is_copy); link = (link == d -> NONE : link)
       :: else ->
          KNOWN.number = disk[d].start; KNOWN.value = disk[d].value[disk[d].start];
          KNOWN.renewals = disk[d].renewals[disk[d].start]; link = d
       fi }
  :: d_step { /* the peer counts its promise */
       link == d && promises < PROMISES && MAY_TAKE ->
       for (i : 0 .. promises - 1) {
         assert(by[i] != disk[d].id || disk[d].has[i] || (is_copy && IS_YOUNG(i)))
       }
       i = 0; disk[d].has[promises] = true; by[promises] = disk[d].id; assign(when[promises], KNOWN); promises++ }
  od
}

init {
  atomic { disk[0].exists = true; run host(0); run host(1) }
end:
  do
  :: d_step { assign(recorded[0], known[0]); assign(recorded[1], known[1]) }              /* the peer's write ends */
  :: d_step { assign(known[0], recorded[0]); assign(known[1], recorded[1]); link = NONE } /* the peer crashes */
  :: d_step { /* the disk is copied */
       !disk[1].exists ->
       for (i : 0 .. STARTS) { disk[1].value[i] = disk[0].value[i]; disk[1].renewals[i] = disk[0].renewals[i] }
       for (i : 0 .. PROMISES - 1) { disk[1].has[i] = disk[0].has[i] }
       i = 0; disk[1].start = disk[0].start; disk[1].exists = true; is_copy = true }
  :: d_step { /* the node gets an empty disk */
       !disk[1].exists ->
#ifndef SAME_ID
       disk[1].id = 1;
#endif
       disk[1].exists = true }
  od
}

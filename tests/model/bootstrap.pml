/* Three initial members bootstrap a cluster. Their processes end between any two steps, and one member loses its disk.
 * docs/internals/models.md maps each action to the code.
 *
 * A sent message may be delivered at any later time, any number of times, or never. When the faults have ended, all
 * messages arrive. */

#define RESTARTS 2            /* Of the bootstrap node, member 1. The others restart any number of times. */
#define RECORDS 5             /* One for each process of the bootstrap node, and for each change of a disk. */
#define none 0

/* Disks. */
byte disk[4] = 1;             /* Its id. */
byte record[4];               /* Its cluster. */
byte lost;                    /* Member that has lost its disk. */
byte lost_record;

/* Processes. */
byte storing[4];              /* Cluster whose record is on its way to the disk. */
byte joining[4];              /* Cluster that the process joins, because the record names another disk. */
byte told[4];                 /* A bit for each record in a response to this process. */
byte ticket[4];               /* Record in the order with the last ticket of this process. */
#define is_open(m) (record[m] == none && storing[m] == none && joining[m] == none)

/* Present attempt of the bootstrap node. */
byte response[4];               /* Disk of the member that has responded that it has no cluster. */
bit fits[4];                  /* The response has the member's last ticket. */
byte sent;                    /* Last record that this process has sent. */
byte restarts;

/* Records. */
byte records;
byte named[(RECORDS + 1) * 4];
#define names(r, m) named[(r) * 4 + (m)]
byte holders[RECORDS + 1];    /* A bit for each member that has ever stored the record. */
byte bootstrapped;                 /* Cluster with a majority of such members. */

bit calm;                     /* The faults have ended. */
bit settled;

#define holds(r, m) (record[m] == (r) && names(r, m) == disk[m])
#define has_majority(r) (holds(r, 1) + holds(r, 2) + holds(r, 3) >= 2)

inline stores(m) {
  assert(record[m] == none && joining[m] == none);
  record[m] = storing[m];
  storing[m] = none;
  holders[record[m]] = holders[record[m]] | (1 << m);
  if
  :: holders[record[m]] == 1 << m
  :: else -> assert(bootstrapped == none || bootstrapped == record[m]); bootstrapped = record[m]
  fi
}

inline joins(m) {
  assert(record[m] == none && storing[m] == none);
  record[m] = joining[m];
  joining[m] = none
}

inline learns(m, r) {
  if
  :: names(r, m) == disk[m] -> storing[m] = r
  :: else -> joining[m] = r
  fi
}

inline forget_responses() {
  response[2] = none; response[3] = none; fits[2] = 0; fits[3] = 0
}

inline restart(m) {
  storing[m] = none; joining[m] = none; told[m] = 0; ticket[m] = none; fits[m] = 0;
  if
  :: m == 1 -> forget_responses(); sent = none
  :: else
  fi
}

/* The member starts with an empty disk, or with a copy of its own one from before the bootstrap. */
inline change_disk(m) {
  lost = m; lost_record = record[m]; record[m] = none;
  restart(m);
  if
  :: disk[m] = 2
  :: skip
  fi;
#ifndef LATE_RESPONSES          /* All responses from before have arrived or expired. */
  forget_responses(); told[1] = 0; told[2] = 0; told[3] = 0
#endif
}

/* The bootstrap node sends a record to both others, and begins the next attempt. */
inline founds() {
  if
  :: sent != none && names(sent, 2) == response[2] && names(sent, 3) == response[3]
  :: else ->
     assert(records < RECORDS);
     records++; sent = records; names(sent, 1) = disk[1]; names(sent, 2) = response[2]; names(sent, 3) = response[3]
  fi;
  if :: fits[2] -> ticket[2] = sent :: else fi;
  if :: fits[3] -> ticket[3] = sent :: else fi;
  forget_responses()
}

#ifdef ANY_TICKET             /* A seeded bug. */
#define takes(m, r) (m != 1 && (r) <= records)
#else
#define takes(m, r) (ticket[m] == (r))
#endif

#define hears_of(r) \
  :: atomic { is_open(m) && (takes(m, r) || (told[m] & (1 << (r)))) -> learns(m, r) }

#define asks(other) \
  :: atomic { is_open(m) && record[other] != none && !(told[m] & (1 << record[other])) -> \
       told[m] = told[m] | (1 << record[other]) }

proctype member(byte m) {
end:
  do
  /* It responds to the bootstrap node. Without faults, an order arrives before the next request. */
  :: atomic { m != 1 && is_open(m) && is_open(1) && !fits[m] && (!calm || ticket[m] == none) ->
       response[m] = disk[m]; fits[m] = 1; ticket[m] = none }
  /* It responds to a request of an earlier attempt, or the response is lost. */
  :: atomic { !calm && is_open(m) && (ticket[m] != none || fits[m]) -> ticket[m] = none; fits[m] = 0 }
  :: atomic { m == 1 && is_open(1) && response[2] != none && response[3] != none -> founds() }
  hears_of(1)
  hears_of(2)
  hears_of(3)
  hears_of(4)
  hears_of(5)
  asks(1)
  asks(2)
  asks(3)
  :: atomic { storing[m] != none -> stores(m) }
  :: atomic { joining[m] != none && has_majority(joining[m]) -> joins(m) }
  :: atomic { !calm && m != 1 -> restart(m) }
  :: atomic { !calm && m == 1 && restarts < RESTARTS -> restarts++; restart(m) }
  :: atomic { !calm && lost == none -> change_disk(m) }
#ifdef OLD_DISK               /* The lost disk returns, in place of the new one. */
  :: atomic { !calm && lost == m && disk[m] == 2 -> restart(m); disk[m] = 1; record[m] = lost_record }
#endif
  od
}

init {
  atomic { run member(1); run member(2); run member(3) }
  calm = 1;
  timeout -> assert(record[1] != none && record[1] == record[2] && record[2] == record[3]);
  settled = 1
}

ltl settles { [] (calm -> <> settled) }

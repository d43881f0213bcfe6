/* One row whose range moves to another shard, in a split or merge: replicas 0-2 are the source, 3-5 the target.
 *
 * Configurations are numbered 1 (settled), 2 (copying), 3 (closed), 4 (settled), and 5 to 7 for a second move.
 * A request that was sent stays in the network for ever, so it may be lost, late or duplicated.
 * A time-out is an operation that never answers. Ballots are unique and otherwise arbitrary.
 *
 * The model allows more than the code does, which keeps it small:
 *   - A client's request to the source always carries the newest configuration that has the range open there.
 *     The replica does not adopt it.
 *   - A proposer knows at once that a quorum has accepted its ballot.
 * An attempt that wrote nothing equals a later start, so only a writer that learns its outcome tries again.
 *
 *   -DPURGE    a tombstone is purged, on the side that has the range
 *   -DLEARN    a writer whose range has moved learns its outcome at the target; for one move
 *   -DMOVES=2  the first move is given up, and a second one goes to the same target
 *   -DSETTLE   a reader may give up its write-back, and accept the value under a new ballot
 *   -DSTART    the row exists on the whole source, under ballot 1
 *   -DAi=m     operation i starts when the operations in the bit mask m have answered
 *   -DAM=m     so does the move
 *   -DFROM=c   the operations and the purge start under configuration c or later
 *   -DLATER    all operations but the first start at the target
 *   -DINORDER  ballots are taken in ascending order
 * The other flags are mutants; see configs.
 */
#ifndef NB
#define NB 3          /* ballots 1..NB, at most 5 */
#endif
#ifndef NOPS
#define NOPS 3        /* at most 4 */
#endif
#ifndef MOVES
#define MOVES 1
#endif
#ifndef A1
#define A1 0
#endif
#ifndef A2
#define A2 0
#endif
#ifndef A3
#define A3 0
#endif
#ifndef AM
#define AM 0
#endif
#ifndef FROM
#define FROM 1
#endif
#include "operations.pml"

#define SOURCE 0
#define TARGET 1
#define SIDE(r) ((r) / 3)
#define BIT(n) (1 << (n))
#define MX(a,b) ((a) > (b) -> (a) : (b))
#define MAJ(m) (((m)&3) == 3 || ((m)&5) == 5 || ((m)&6) == 6)
#define EACH_OF_SIDE(step) step(0) step(1) step(2)
#define EACH_BALLOT(step,r) step(r,1) step(r,2) step(r,3) step(r,4) step(r,5)

byte acc[6], prom[6], flr[6];
byte cfg[6] = 1;      /* the configuration that the replica has adopted */
byte pub = 1;         /* the root's configuration */
byte at_source = 1;   /* the newest configuration that has the range open on the source */
bit moved;            /* 'pub' has it open on the target */
byte val[6], used;    /* by ballot */
byte sent[2];         /* by side; bit b: an accept of b is in the network */
byte votes[12];       /* by side and ballot: who has accepted it; 7 once a quorum has */
byte installs[6];     /* by ballot: the newest configuration under which an install of it is in the network */
byte logging, logged; /* bit r: the source replica keeps a log; its log names the row */
#define VOTES(s,b) votes[6 * (s) + (b)]
#define SERVES(r) (SIDE(r) == SOURCE -> cfg[r] <= at_source : moved)

inline store(r, b) {
	acc[r] = b;
	prom[r] = MX(prom[r], b);
	logged = logged | (logging & BIT(r));
	VOTES(SIDE(r), b) = VOTES(SIDE(r), b) | BIT(r % 3);
	if :: MAJ(VOTES(SIDE(r), b)) -> VOTES(SIDE(r), b) = 7 :: else fi
}

#ifdef LATEINSTALL   /* mutant: an install names no configuration */
#define INSTALLABLE(r,b) (installs[b] != 0)
#else
#define INSTALLABLE(r,b) (installs[b] >= cfg[r])
#endif
/* Unless the target is purged, nobody looks at it during a move. The installs that the mover waits for then arrive
 * as the range opens, and the others after the move. */
#ifdef PURGEMOVING
#define EARLY true
#else
#define EARLY false
#endif
#ifdef LEARN   /* A writer's learning depends on the configuration that its accepts bring. */
byte sent_copying;    /* bit b: b was first sent while the range was being copied */
#define ADOPT(r,b) cfg[r] = (SIDE(r) == SOURCE && (sent_copying & BIT(b)) -> MX(cfg[r], 2) : cfg[r])
#else
#define ADOPT(r,b) skip
#endif
#define ACCEPT(r,b) :: d_step { b <= NB && (sent[SIDE(r)] & BIT(b)) && SERVES(r) && \
	b > acc[r] && b >= prom[r] && b > flr[r] -> store(r, b); ADOPT(r, b) }
#define INSTALL(r,b) :: d_step { b <= NB && (pub % 3 == 1 || EARLY) && INSTALLABLE(r,b) && b > acc[r] -> store(r, b) }
#define DELIVER(n) EACH_BALLOT(ACCEPT, n) EACH_BALLOT(ACCEPT, (n + 3)) EACH_BALLOT(INSTALL, (n + 3))
proctype net() {
	do
	EACH_OF_SIDE(DELIVER)
	od
}

/* --- Clients. --- */

#ifdef INORDER
#define TAKE(unused,n) :: n <= NB && used == BIT(n) - 2 -> b = n
#else
#define TAKE(unused,n) :: n <= NB && !(used & BIT(n)) -> b = n
#endif
inline take_ballot() {
	if EACH_BALLOT(TAKE, 0) fi;
	used = used | BIT(b)
}
inline propose(v) {
	val[b] = v;
	sent[side] = sent[side] | BIT(b);
#ifdef LEARN
	if :: side == SOURCE && at_source == 2 -> sent_copying = sent_copying | BIT(b) :: else fi;
#endif
	m = 0; got = 0; hold = 0
}
inline see(r) {
	if
	:: acc[r] > m -> m = acc[r]; hold = BIT(r % 3)
	:: acc[r] == m -> hold = hold | BIT(r % 3)
	:: else
	fi;
	got = got | BIT(r % 3)
}
#define AT(n) (3 * side + n)
#define MAY_ASK(n) (!MAJ(got) && !(got & BIT(n)) && SERVES(AT(n)))
#define QUERY(n) :: d_step { MAY_ASK(n) -> see(AT(n)) }
#define PREPARE(n) :: d_step { MAY_ASK(n) && b > prom[AT(n)] && b > flr[AT(n)] -> prom[AT(n)] = b; see(AT(n)) }
#define WRITTEN_BACK(n) :: atomic { !(hold & BIT(n)) && SERVES(AT(n)) && acc[AT(n)] == m -> result = val[m]; goto Answer }
#ifdef ANYSENT   /* mutant: a ballot that was sent before the move began can be proved lost too */
#define TRACEABLE true
#else            /* The source may have deleted and purged an earlier one, and floors are not copied. */
#define TRACEABLE (sent_copying & BIT(b))
#endif
#ifdef NOFLOOR   /* mutant: a missing row proves that a write was lost, although the target has purged up to its ballot */
#define INQUIRE(n) QUERY(n)
#else
#define INQUIRE(n) :: d_step { MAY_ASK(n) && (acc[AT(n)] >= b || flr[AT(n)] < b) -> see(AT(n)) }
#endif

#ifdef LATER
#define ON_TARGET (i > 0)
#else
#define ON_TARGET false
#endif

proctype op(byte i; byte k; byte x; byte after) {
	byte b, m, got, hold, result;
	bit side;

	atomic {
		(ANSWERED & after) == after && pub >= FROM && (moved || !ON_TARGET);
		st[i] = 1;
		prec[i] = ANSWERED;
		if :: !ON_TARGET -> side = SOURCE :: moved -> side = TARGET fi;
		if :: k == R -> goto Read :: else fi;
Write:		take_ballot();
		if :: k == CAS -> goto Prepare :: else fi;
		result = OKAY;
		propose((k == DEL -> 0 : i + 1))
	};
Await:	if
	:: atomic { VOTES(side, b) == 7 -> goto Answer }
#ifdef LEARN
	:: atomic { k != R && result == OKAY && side == SOURCE && moved -> side = TARGET };
		do
		EACH_OF_SIDE(INQUIRE)
		:: atomic { MAJ(got) && m == b -> goto Answer }
#ifdef HIGHERLOST   /* mutant: a higher ballot also proves that the write was lost */
		:: atomic { MAJ(got) && m != b && TRACEABLE -> m = 0; got = 0; hold = 0; goto Write }
#else
		:: atomic { MAJ(got) && m < b && TRACEABLE -> m = 0; got = 0; hold = 0; goto Write }
#endif
		od
#endif
	fi;
Read:	do
	EACH_OF_SIDE(QUERY)
	:: atomic { MAJ(got) && MAJ(hold) -> result = val[m]; goto Answer }
	:: atomic { MAJ(got) && !MAJ(hold) -> sent[side] = sent[side] | BIT(m); got = 0; break }
	od;
	if
	EACH_OF_SIDE(WRITTEN_BACK)
#ifdef SETTLE
	:: atomic { m = 0; hold = 0; take_ballot() }
#endif
	fi;
Prepare: do
	EACH_OF_SIDE(PREPARE)
	:: atomic { MAJ(got) && k == CAS && val[m] == x -> result = OKAY; propose(i + 1); goto Await }
	:: atomic { MAJ(got) && (k == R || val[m] != x) ->
		result = (k == R -> val[m] : FAIL);
		if :: MAJ(hold) -> goto Answer :: else -> propose(val[m]); goto Await fi }
	od;
Answer:	atomic { answer(result); b = 0; m = 0; got = 0; result = 0; side = 0; hold = 0 }
}

/* --- The purge. Each of its requests carries the configuration that it began under. --- */

#ifdef PURGE
#define HOLDS(n) :: d_step { !(got & BIT(n)) && cfg[AT(n)] <= c && acc[AT(n)] != 0 && val[acc[AT(n)]] == 0 && \
	(t == 0 || t == acc[AT(n)]) -> t = acc[AT(n)]; cfg[AT(n)] = c; got = got | BIT(n) }
#define DROP(n) :: d_step { (got & BIT(n)) && cfg[AT(n)] <= c -> got = got & ~BIT(n); flr[AT(n)] = MX(flr[AT(n)], t); \
	if :: acc[AT(n)] == t && prom[AT(n)] <= t -> acc[AT(n)] = 0; prom[AT(n)] = 0 :: else fi }
proctype purge() {
	byte c, t, got;
	bit side;

#ifdef PURGEMOVING   /* mutant: that side purges while the range is copied */
	atomic { pub == 2 -> c = pub; side = PURGEMOVING };
#else
	atomic { pub % 3 == 1 && pub >= FROM -> c = pub; side = moved };
#endif
	do
	EACH_OF_SIDE(HOLDS)
	:: got == 7 -> break
	od;
	do
	EACH_OF_SIDE(DROP)
	od
}
#endif

/* --- The mover. Replicas are alike, so 0 is scanned before 1, 2 leaves Q, and 3 and 4 are waited for. --- */

inline copy(r) {
	if :: acc[r] != 0 -> installs[acc[r]] = at_source; highest = MX(highest, acc[r]) :: else fi;
	logged = logged & ~BIT(r)
}
#ifdef AGREED   /* mutant: a row is installed only if a quorum of Q has it under one ballot */
#define HAS(n,b) ((q & BIT(n)) && acc[n] == b)
#define READ(r) if :: HAS(0,acc[r]) + HAS(1,acc[r]) + HAS(2,acc[r]) >= 2 -> copy(r) :: else -> logged = logged & ~BIT(r) fi
#else
#define READ(r) copy(r)
#endif
#ifdef LOGLATE   /* mutant: the logs are started after the scan */
#define START_LOG(r) skip
#else            /* A change between the log's start and the scan only makes the mover read the row twice. */
#define START_LOG(r) logging = logging | BIT(r)
#endif
#ifdef NOFENCE   /* mutant: the last log read is not under the closing configuration */
#define FENCE(r) skip
#else
#define FENCE(r) cfg[r] = pub
#endif
#ifdef MINORITY   /* mutant: Q need not stay a quorum */
#define LEAVE :: d_step { (q & 4) -> q = 3; logging = logging & q; logged = logged & q } \
	:: d_step { q == 3 -> q = 1; logging = logging & q; logged = logged & q }
#else
#define LEAVE :: d_step { (q & 4) -> q = 3; logging = logging & q; logged = logged & q; done = done & q }
#endif
#define PENDING(r) (q & ~done & BIT(r))
#define SCAN(r) :: d_step { PENDING(r) && (r != 1 || (done & 1)) -> cfg[r] = pub; START_LOG(r); READ(r); done = done | BIT(r) }
#define CATCH_UP(r) :: d_step { (logged & BIT(r)) -> READ(r) }
#define LAST_READ(r) :: d_step { PENDING(r) -> FENCE(r); if :: (logged & BIT(r)) -> READ(r) :: else fi; \
	done = done | BIT(r) }
#define GIVE_UP :: atomic { MOVES > 1 && pub <= 3 -> goto GivenUp }
#define REOPEN(r) cfg[r] = (cfg[r] > pub -> pub : cfg[r]);
#define CLEAN(n) d_step { cfg[n + 3] = pub; acc[n + 3] = 0; prom[n + 3] = 0 };

proctype mover() {
	byte q, done, highest;

Begin:	atomic { (ANSWERED & AM) == AM -> pub++; at_source = pub; q = 7 };
#ifndef NOCLEAN   /* mutant: what an earlier move left on the target stays there */
	if
	:: pub > 2 -> atomic { EACH_OF_SIDE(CLEAN) for (done : 6 .. 11) { votes[done] = 0 }; done = 0 }
	:: else
	fi;
#endif
Copy:	do
	EACH_OF_SIDE(SCAN)
	EACH_OF_SIDE(CATCH_UP)
	LEAVE
	GIVE_UP
#ifdef LOGLATE
	:: d_step { (done & q) == q && logging == 0 -> logging = q }
#endif
	:: atomic { (done & logging & q) == q -> pub++; done = 0; break }
	od;
	do
	EACH_OF_SIDE(LAST_READ)
	LEAVE
	GIVE_UP
	/* A client opens the range again. The new configuration is as good as the one before the closing. */
	:: atomic { pub--; EACH_OF_SIDE(REOPEN) done = q; goto Copy }
	:: atomic { pub == 3 * MOVES && (done & q) == q && (!EARLY || (acc[3] >= highest && acc[4] >= highest)) ->
		if :: acc[3] < highest && !EARLY -> store(3, highest) :: else fi;
		if :: acc[4] < highest && !EARLY -> store(4, highest) :: else fi;
		pub++; moved = 1; q = 0; done = 0; highest = 0; logging = 0; logged = 0; goto End }
	od;
GivenUp: atomic {
		pub = 4; at_source = pub;
		q = 0; done = 0; highest = 0; logging = 0; logged = 0
	};
	goto Begin;
End:	skip
}

init {
	atomic {
#ifdef START
		val[1] = FIRST_VALUE; used = BIT(1); VOTES(SOURCE, 1) = 7;
		acc[0] = 1; acc[1] = 1; acc[2] = 1; prom[0] = 1; prom[1] = 1; prom[2] = 1;
#endif
		run net();
		run mover();
#ifdef PURGE
		run purge();
#endif
		run op(0, K0, X0, 0);
		run op(1, K1, X1, A1);
#if NOPS > 2
		run op(2, K2, X2, A2);
#endif
#if NOPS > 3
		run op(3, K3, X3, A3);
#endif
	}
}

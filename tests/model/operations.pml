/* The operations of a run, and the check that their history is linearizable.
 * Ki is the kind of operation i. st[i] is 1 once it has started, and 2 once it has answered. */
#define W   1
#define DEL 2
#define R   3
#define CAS 4
#ifndef K0
#define K0 W
#endif
#ifndef K1
#define K1 W
#endif
#ifndef K2
#define K2 R
#endif
#ifndef K3
#define K3 R
#endif
#ifndef K4
#define K4 R
#endif
#ifndef X0
#define X0 0          /* Xi: value that CAS i expects; 0 = absent; j+1 = written by operation j */
#endif
#ifndef X1
#define X1 0
#endif
#ifndef X2
#define X2 0
#endif
#ifndef X3
#define X3 0
#endif
#ifndef X4
#define X4 0
#endif
#ifndef NOPS
#define NOPS 4
#endif

#ifdef START
#define FIRST_VALUE 9
#else
#define FIRST_VALUE 0
#endif
#define OKAY 1
#define FAIL 2

byte st[NOPS], prec[NOPS], res[NOPS];
bit bad;

c_code {
	static const int kd[5] = {K0,K1,K2,K3,K4}, xp[5] = {X0,X1,X2,X3,X4};
	static int lin_rec(int done, int cur)
	{
		int i, all = 1;
		for (i = 0; i < NOPS; i++)
			if (now.st[i] == 2 && !(done >> i & 1)) all = 0;
		if (all) return 1;
		for (i = 0; i < NOPS; i++) {
			if (now.st[i] == 0 || (done >> i & 1)) continue;
			if (now.prec[i] & ~done) continue;
			int c = cur, fin = now.st[i] == 2;
			switch (kd[i]) {
			case W: if (!fin || now.res[i] != FAIL) c = i + 1; break;
			case DEL: c = 0; break;
			case R: if (!fin || now.res[i] != cur) continue; break;
			case CAS:
				if (fin && now.res[i] == FAIL) { if (cur == xp[i]) continue; }
				else { if (cur != xp[i]) continue; c = i + 1; }
				break;
			}
			if (lin_rec(done | 1 << i, c)) return 1;
		}
		return 0;
	}
	static int lin_ok(void) { return lin_rec(0, FIRST_VALUE); }
};

inline answer(v) {
	st[i] = 2; res[i] = v;
	c_code { now.bad = !lin_ok(); };
	assert(!bad)
}

#define P3 (st[0]==2) + 2*(st[1]==2) + 4*(st[2]==2)
#if NOPS > 4
#define ANSWERED (P3 + 8*(st[3]==2) + 16*(st[4]==2))
#elif NOPS > 3
#define ANSWERED (P3 + 8*(st[3]==2))
#elif NOPS > 2
#define ANSWERED (P3)
#else
#define ANSWERED ((st[0]==2) + 2*(st[1]==2))
#endif

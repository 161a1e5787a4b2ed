/* Can two members have the VIP at once? Three members, with leases, failsafe and the power fence.
 *
 * Time passes in ticks, and each timer holds the ticks that are left. Clocks run at the same rate,
 * so the margins are zero, but a paused machine's clock stands still. Requests and answers may be
 * late by any time, or lost. A challenger sees each renewal at once, which is the worst case:
 * seeing it later makes it wait longer, and its Take stale meanwhile.
 *
 * Any member may take the group here; standby.pml has the further conditions for a database. */

#include "common.h"

/* The property, and events that a search must be able to reach. */
mtype = { OneHolder };
mtype = { Failover, UnfencedFailover, Failsafe, FailoverAfterFailsafe };
/* Rules. */
mtype = {
  WaitForLease, TakeQuotesRenewal, TakeKeepsSuspect, CountFromSending, RenewOnlyHolder, GuardExpires,
  BindAwaitsClear, ReleaseEndsPermit, FenceIsVerified, FenceNeedsEvidence, PromiseRestartsWatch,
  AllSuccessorsPromise, CountFromAsking, NoRevival, OnlySuccessorsTake, RestartRestartsWatch, NoPause
};

byte ttl;

/* The ledger. */
byte holder = 0, suspect = NONE;
byte outsider = NONE; /* a member that is not among the holder's successors */
bool fenceFailed;

typedef Member {
  /* As the holder. It may have been deposed without knowing it. */
  bool mine;             /* it took the group, and has not given it up */
  bool clear;            /* it has seen that there is no suspect */
  unsigned lease : 3;    /* lease.until, and the guard's timer in the kernel */
  unsigned renewal : 3;  /* what an agreed Renew gives when its answer arrives */
  unsigned asked : 3;    /* the same for the oldest request for promises */
  unsigned promises : 3; /* the set of successors that have promised since that request */
  bool releasing;        /* a Release is on its way */
  /* As a challenger. */
  unsigned watch : 3;    /* facts.silentAt */
  bool taking            /* a Take is on its way, and what it quotes is still true */
};
Member m[3];

byte silence; /* ticks since member 0 last renewed in the ledger; only for the events of failsafe */
bool outlasted;
bool started;
byte i;

#define my       m[me]
#define only(n)  (1 << n)
#define successors    (7 & ~only(me) & ~only(outsider))
#define max(a, b) (a > b -> a : b)

/* Machine.permit. The VIP counts as up whenever it may be. */
#define up(n) (m[n].mine && rule(BindAwaitsClear, m[n].clear) && rule(GuardExpires, m[n].lease > 0))

/* ---- The lease ---- */

/* Renew.apply. One that is agreed late gives less time than this. */
#define mayRenew (my.mine && rule(RenewOnlyHolder, holder == me))
inline agreeRenewal() {
  log("Renew"); my.renewal = ttl; silence = 0;
  when(holder == me, each(i, m[i].watch = (i == me -> 0 : ttl); when(keeps(TakeQuotesRenewal), m[i].taking = false)))
}

/* Machine.renew. */
inline renew() {
  log("renews its lease");
  my.lease = (keeps(CountFromSending) -> max(my.lease, my.renewal) : ttl); my.renewal = 0
}

/* Machine.challenge, facts.takeable. */
#define mayChallenge (takes > 0 && !my.mine && holder != me && suspect != me && my.watch <= (keeps(WaitForLease) -> 0 : 1))

/* A change of holder or suspect makes every Take stale. */
inline setHolder(to) {
  holder = to; fenceFailed = false;
  each(i, m[i].watch = (to == NONE || to == i -> 0 : ttl); m[i].taking = false; m[i].releasing = false)
}
inline clearSuspect() { suspect = NONE; fenceFailed = false; each(i, m[i].taking = false) }

/* Take.apply. */
#define mayTake (my.taking && rule(OnlySuccessorsTake, holder == NONE || outsider != me))
inline take() {
  log("Take"); spend(takes);
  when(suspect == NONE || !keeps(TakeKeepsSuspect), suspect = holder);
  setHolder(me);
  my.mine = true
}

/* Machine.unbind: for any reason, also when it learns of a successor. */
inline giveUp() { my.mine = false; my.clear = false; my.lease = 0; my.renewal = 0; my.asked = 0; my.promises = 0 }

/* Machine.release. */
inline release() {
  log("takes the VIP down, and proposes Release");
  my.releasing = holder == me || suspect == me; my.lease = 0;
  when(keeps(ReleaseEndsPermit), giveUp())
}

/* Release.apply, Record.free. */
inline free() { when(holder == me, setHolder(NONE)); when(suspect == me, clearSuspect()); my.releasing = false }

/* ---- Evidence: fenceAttempt.next ---- */

/* Clear.apply after a fence; also Attest.apply, and Register.apply for a new boot. */
inline endBoot() {
  log("is recorded as powered off or rebooted");
  when(keeps(FenceIsVerified), giveUp());
  free()
}

/* Clear.expire, facts.detaches. */
#define hasSuspect   (my.mine && holder == me && suspect != NONE)
#define mayExpire (hasSuspect && (protection == Lease || fenceFailed && rule(FenceNeedsEvidence, protection == FenceOrDetached)))

/* ---- Failsafe ---- */

/* Shared.Promise. The successor never refuses, because its record may be old. */
#define mayPromise(to) (m[to].asked > 0 && me != outsider)
inline promise(to) {
  printf("> %d promises %d\n", me, to);
  m[to].promises = m[to].promises | only(me);
  when(holder == to && keeps(PromiseRestartsWatch), my.watch = ttl)
}

/* Failsafe.Answered, Promised.extend. */
#define mayExtend (my.promises != 0 && rule(AllSuccessorsPromise, my.promises == successors) && rule(NoRevival, my.lease > 0))
inline extend() {
  log("renews its lease by promises");
  my.lease = (keeps(CountFromAsking) -> max(my.lease, my.asked) : ttl); my.asked = 0; my.promises = 0
}

/* ---- Time ---- */

#define elapse(timer) when(timer > 0, timer--)
inline tick() {
  elapse(m[i].lease); elapse(m[i].renewal); elapse(m[i].asked); elapse(m[i].watch);
  when(m[i].asked == 0, m[i].promises = 0)
}

/* Only the power fence covers a paused machine. */
#define mayPause (protection == Fence && target != Failsafe && target != FailoverAfterFailsafe || !keeps(NoPause))
inline tickAll() {
  printf("> time passes\n"); each(i, tick());
  when((target == Failsafe || target == FailoverAfterFailsafe) && silence < 2 * ttl, silence++)
}

inline check() {
  property(OneHolder, up(0) + up(1) + up(2) <= 1);
  when(up(0) && silence == 2 * ttl, outlasted = true);
  event(Failover, up(1));
  event(UnfencedFailover, up(1) && m[0].clear);
  event(Failsafe, outlasted);
  event(FailoverAfterFailsafe, outlasted && up(1))
}

active [3] proctype member() {
  do
  :: atomic {
    started;
    if
    :: step(mayChallenge, log("proposes Take"); my.taking = true)
    :: step(mayTake, take())
    :: step(hasSuspect && protection != Lease, log("fails to fence"); fenceFailed = true)
    :: step(mayExpire, log("Clear, without a fence"); clearSuspect())
    :: step(my.mine && holder == me && suspect == NONE, log("sees that there is no suspect"); my.clear = true)
    :: step(my.renewal > 0, renew())
    :: step(mayRenew, agreeRenewal())
    :: step(me == 0, tickAll())
    :: step(mayPause, log("runs while the others are paused"); i = me; tick(); i = 0)
    :: step(my.clear, log("asks for promises"); my.asked = ttl; my.promises = 0) /* Failsafe.Requests */
    :: step(mayPromise((me + 1) % 3), promise((me + 1) % 3))
    :: step(mayPromise((me + 2) % 3), promise((me + 2) % 3))
    :: step(mayExtend, extend())
    :: step(holder != NONE && holder != me, log("restarts its daemon"); my.watch = (keeps(RestartRestartsWatch) -> ttl : 0))
    :: step(my.mine || suspect == me, release())
    :: step(my.releasing, log("Release"); free())
    :: step(holder == me || suspect == me, endBoot())
    fi;
    d_step { check() }
  }
  od
}

/* Member 0 has just renewed its lease. */
init {
  atomic {
    setting(protection); setting(without); setting(target); setting(takes); setting(ttl);
    m[0].mine = true; m[0].clear = true; m[0].lease = ttl; m[1].watch = ttl; m[2].watch = ttl;
    if :: skip :: outsider = 2 fi;
    started = true
  };
  false /* a process that ends would double the states */
}

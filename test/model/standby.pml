/* Can a database lose an acknowledged commit? Three members, each with a daemon and a server.
 *
 * There are no clocks: a member may take the group at any moment. So the result depends on neither
 * leases nor failsafe, and holds for paused machines. lease.pml checks who has the VIP.
 *
 * Epochs and serials are not counted. The ledger only compares them for equality, so a change
 * discards the proposals that quote the old value. Conditions that only choose a good moment for a
 * step, such as health and lag, are left out. */

#include "common.h"

/* PostgreSQL waits for a standby by name. MariaDB and MySQL accept any replica that can log in. */
mtype = { ByName, AnyReplica };
/* Properties, and events that a search must be able to reach. */
mtype = { NoLoss, DeposedIsSilent, OneWritable };
mtype = { Failover, UnfencedFailover, Replacement, LossAccepted, SuspectedAgain, Failback };
/* Rules. */
mtype = {
  OnlyStandbyIsPromoted, SameRunID, SetPrimaryAwaitsClear, SetPrimaryDropsStandby, SetPrimaryQuotesEpoch, DropStandbyQuotesEpoch,
  AddStandbyQuotesSerial, FenceIsVerified, FenceNeedsEvidence, NoExpiryAfterAcceptLoss, OnlyStandbyDetaches,
  RecordUnfenced, KeepUnfenced, DemoteBeforeTake, DemoteBeforeRelease,
  DetachBeforePromote, DetachmentLasts, StartsAsynchronous, LedgerDropsFirst, WaitBeforeAddStandby,
  ProveStandby, ShutOut, LetInAfterReport, AwaitPendingProposal, RestartDistrustsProposals,
  FollowOnlyHolder, SourceBeforeAck, RewindChangesRunID, NoCancel
};

mtype kind;
byte acceptedLosses; /* how many more times an operator may run db accept-loss */

/* The ledger: arbiter.Group and arbiter.Data. */
byte holder = 0, suspect = NONE;
byte primary = 0, standby = 1, unfenced = NONE; /* Data.Primary, Data.Standby, Data.Unfenced */
bool writes = true;    /* Group.Writes: the holder was promoted in this epoch */
bool lossAccepted;     /* Data.Epoch == 0 */
bool sameRunID = true; /* the standby's server still has the run ID in Data.RunID */

/* The member in an AddStandby that is on its way, and whether its server still has the run ID in it. */
byte adding = NONE;
bool addingRunID;

#define DEMOTED  0
#define PROPOSED 1 /* it awaits the answer to SetPrimary */
#define RECORDED 2 /* SetPrimary was agreed, and Driver.Promote is next */
#define SERVING  3
#define DROPPED  4 /* DropStandby was agreed, and Driver.DisableSync is next */

typedef Member {
  /* The server. */
  bool writable;
  bool waits;                    /* a commit needs a replica's acknowledgement */
  unsigned accepts : 3;          /* the set of members whose acknowledgement counts */
  unsigned source : 2 = NONE;    /* the server that it replicates from */
  unsigned oldSource : 2 = NONE; /* only without DetachmentLasts */
  bool acks;                     /* it acknowledges what it receives */
  bool lacks;                    /* it may lack an acknowledged commit; no decision reads this */
  /* The daemon, and the last record that it has read. */
  unsigned phase : 3;
  unsigned seenPrimary : 2; /* NONE unless GroupState.Holds */
  unsigned seenStandby : 2;
  bool current;             /* Data.Serial has not changed since */
  bool promoting;           /* a SetPrimary is on its way */
  bool promotingRunID;      /* it quotes the run ID in Data.RunID */
  bool proposed             /* an AddStandby that quotes that serial may be on its way */
};
Member m[3];

byte promoted = 0; /* the member of the last agreed SetPrimary */
bool wasAlone;     /* only for the event Replacement */
bool started;
byte i;

#define my             m[me]
#define left(p)        ((p + 1) % 3)
#define right(p)       ((p + 2) % 3)
#define only(r)        (1 << r)
#define others(p)      (7 - only(p))
#define offers(r, p)   (m[r].source == p && m[r].acks)
#define confirms(r, p) (offers(r, p) && (m[p].accepts & only(r)))

/* ---- The ledger ---- */

#define standbyHolds     (standby == holder && primary == suspect)            /* Group.StandbyHolds */
#define suspectMayCommit (!standbyHolds && (lossAccepted || primary == suspect)) /* Group.SuspectMayCommit */
#define mayWrite(runID)   (primary == me || rule(OnlyStandbyIsPromoted, standby == me && rule(SameRunID, runID))) /* Data.mayWrite */

inline setHolder(to) {
  holder = to; writes = false; adding = NONE; addingRunID = false;
  when(keeps(SetPrimaryQuotesEpoch), each(i, m[i].promoting = false; m[i].promotingRunID = false))
}

/* Every command that sets the standby raises Data.Serial. */
inline setStandby(to, runID) {
  standby = to; sameRunID = runID;
  each(i, m[i].current = false);
  when(keeps(AddStandbyQuotesSerial), adding = NONE; addingRunID = false)
}

/* daemon.keeperInput. The record then ages until the next read. A deposed primary that reads one
 * demotes its server, and a replica that finds no primary does nothing. */
#define mayRead (rule(FollowOnlyHolder, writes) && (my.phase == DEMOTED || my.phase == SERVING && holder == me))
inline read() {
  my.proposed = my.proposed && my.current;
  my.current = writes || !keeps(FollowOnlyHolder);
  my.seenPrimary = (my.current -> primary : NONE);
  my.seenStandby = (my.current -> standby : NONE)
}

/* Take.apply, Machine.whyNot. Take, Clear and Release quote the epoch, so a late one is either
 * refused or the same as a late step. Only the run ID in a Take may be outdated. */
#define mayTake (takes > 0 && holder != me && suspect != me && mayWrite(true) && rule(DemoteBeforeTake, my.phase == DEMOTED))
inline take() {
  log("Take"); spend(takes);
  when(suspect == NONE, suspect = holder);
  when(unfenced == me, unfenced = NONE);
  setHolder(me); read()
}

/* Clear.expire, fenceAttempt.next. Any fence may have failed. */
#define mayExpire (holder == me && suspect != NONE && ( \
  protection == Lease && (!suspectMayCommit || lossAccepted && !keeps(NoExpiryAfterAcceptLoss)) || \
  protection == FenceOrDetached && rule(OnlyStandbyDetaches, standbyHolds) || \
  !keeps(FenceNeedsEvidence) && standbyHolds))
inline expire() {
  log("Clear, without a fence");
  when(standbyHolds && keeps(RecordUnfenced), unfenced = suspect);
  suspect = NONE
}

/* Release.apply, Machine.mustRelease, Record.free. */
#define mayRelease ((holder == me || suspect == me) && rule(DemoteBeforeRelease, my.phase == DEMOTED))
inline release() {
  when(holder == me, setHolder(NONE));
  when(suspect == me, suspect = NONE)
}

/* SetPrimary.apply. The daemon may have given up waiting. */
#define maySetPrimary (my.promoting && rule(SetPrimaryAwaitsClear, suspect == NONE) && mayWrite(my.promotingRunID))
inline agreeSetPrimary() {
  log("SetPrimary");
  event(Replacement, primary == 0 && standby == 2 && me == 2 && !wasAlone);
  event(LossAccepted, lossAccepted && my.lacks);
  event(Failback, standby == 0 && me == 0);
  when(lossAccepted, my.lacks = false); /* the operator gave up what this server lacks now */
  when(keeps(SetPrimaryDropsStandby), setStandby(NONE, false));
  primary = me; promoted = me; writes = true; lossAccepted = false; unfenced = NONE;
  my.promoting = false; my.promotingRunID = false;
  when(my.phase == PROPOSED, my.phase = RECORDED; my.proposed = false)
}

/* AcceptLoss.apply, AcceptLoss.suspectAgain: db accept-loss names this member. */
#define mayAcceptLoss (acceptedLosses > 0 && !writes && (unfenced == NONE || unfenced == me || suspect == NONE))
inline acceptLoss() {
  log("is named by accept-loss"); spend(acceptedLosses);
  event(SuspectedAgain, unfenced != NONE && unfenced != me);
  when(unfenced != NONE && unfenced != me, suspect = unfenced; unfenced = NONE);
  when(!keeps(KeepUnfenced), unfenced = NONE);
  primary = me; lossAccepted = true; setStandby(NONE, false)
}

/* ---- Promotion and demotion ---- */

/* Driver.Demote: no waiting commit is acknowledged afterwards. */
inline demoteServer() { my.writable = false; my.waits = false; my.accepts = 0 }

/* Keeper.Demote, for any reason. A restarted daemon that inherits no lease also begins with it
 * (facts.follows). */
inline demote() { demoteServer(); my.phase = DEMOTED; my.proposed = false }

/* Keeper.makeWritable: Driver.CatchUp, and then the proposal. */
#define mayPromote (holder == me && (my.phase == DEMOTED || my.phase == SERVING) && rule(SetPrimaryAwaitsClear, suspect == NONE))
inline catchUp() {
  log("stops replicating, and proposes SetPrimary");
  demoteServer();
  when(!keeps(DetachmentLasts), my.oldSource = my.source);
  when(keeps(DetachBeforePromote), my.source = NONE; my.acks = false);
  my.phase = PROPOSED; my.promoting = true; my.promotingRunID = standby == me && sameRunID
}

/* Driver.Promote. Commits wait with alone_after: never, and while a member can follow. */
inline promoteServer(wait) {
  log("makes its server writable");
  my.writable = true; my.waits = wait; my.accepts = (kind == AnyReplica -> others(me) : 0); my.phase = SERVING;
  event(Failover, me == 1);
  event(UnfencedFailover, me == 1 && m[0].writable)
}

/* ---- The primary's keeper: Machine.chooseAsPrimary. It acts on its last record, even if deposed. ---- */

#define serves         (my.phase == SERVING && my.seenPrimary == me && my.writable)
#define hasPendingProposal (keeps(AwaitPendingProposal) && my.seenStandby == NONE && my.proposed) /* Machine.hasPendingProposal */

/* Keeper.dropStandby, DropStandby.apply. In a replacement, commits keep waiting. */
#define mayDrop (serves && rule(DropStandbyQuotesEpoch, holder == me && writes))
inline drop(next) { log("DropStandby"); setStandby(NONE, false); my.proposed = false; my.phase = next }

/* Driver.DisableSync. */
inline disableSync() {
  log("stops waiting for a standby");
  my.waits = false; my.phase = SERVING;
  when(kind == ByName, my.accepts = 0)
}

/* Machine.mayStopWaitingWithoutQuorum: a primary that has proposed no standby needs no drop. */
#define mayEndFirstWait (serves && my.waits && my.seenStandby == NONE && !my.proposed)

/* Keeper.addStandby, for a nominee or for the standby after its restart. Driver.EnableSync first sets the
 * wait (replication.nameStandby, Host.ShutOut). Its proof may then fail. */
#define mayAdd(r) (serves && !hasPendingProposal && offers(r, me) && (my.seenStandby == NONE || my.seenStandby == r))
inline add(r, proved) {
  printf("> %d waits for %d\n", me, r);
  when(keeps(WaitBeforeAddStandby), my.waits = true);
  when(kind == ByName || my.seenStandby == NONE && keeps(ShutOut), my.accepts = only(r));
  if
  :: proved ->
    log("proposes AddStandby"); my.proposed = true;
    when(keeps(ProveStandby), m[r].lacks = my.lacks);
    when(holder == me && writes && my.current, adding = r; addingRunID = true)
  :: else
  fi
}

/* Host.LetIn, Machine.mayRunTask, ledgerView.mayAcknowledge. A report takes effect at once, which is the
 * worst case. */
#define reported(r) (!m[r].acks && rule(LetInAfterReport, my.current && m[r].current))
#define mayLetIn(r) (kind == AnyReplica && serves && !(my.accepts & only(r)) && !hasPendingProposal && (my.seenStandby == NONE || reported(r)))
inline letIn(r) { printf("> %d lets %d in\n", me, r); my.accepts = my.accepts | only(r) }

/* ---- A replica's keeper: Machine.chooseAsReplica ---- */

#define mayFollow (my.phase == DEMOTED && my.seenPrimary != NONE && my.seenPrimary != me)
#define mayAck    (my.seenStandby == NONE || my.seenStandby == me) /* Machine.ShouldAcknowledge */

inline newRunID() { when(standby == me, sameRunID = false); when(adding == me, addingRunID = false) }

/* Driver.Follow. A rewind or rebuild removes what the source lacks, and changes the run ID. */
inline follow(ack) {
  printf("> %d follows %d, acknowledging: %d\n", me, my.seenPrimary, ack);
  my.source = my.seenPrimary; my.acks = ack;
  when(m[my.source].lacks, my.lacks = true; when(keeps(RewindChangesRunID), newRunID()))
}

/* ---- Faults ---- */

/* Driver.Start: a server starts read-only. A replica may lose what it had not applied, and then has
 * a new run ID. PostgreSQL resumes replication as it was set up; the others don't acknowledge. */
inline restartServer() {
  demoteServer();
  when(my.source != NONE && primary != me, my.lacks = true);
  newRunID();
  when(kind == AnyReplica, my.acks = !keeps(StartsAsynchronous));
  when(my.oldSource != NONE, my.source = my.oldSource; my.acks = true)
}

/* A daemon that inherits the lease doesn't know the proposals of the previous one
 * (replacementState.oldProposalsAreStale). */
inline restartDaemon() {
  log("restarts its daemon");
  read(); my.proposed = my.waits && keeps(RestartDistrustsProposals)
}

/* The ledger learns that a boot has ended: by a fence (Clear.apply), fence confirm (Attest.apply) or
 * a new boot (Register.apply). Until then, a machine without power is one that takes no step. */
inline endBoot() {
  log("is recorded as powered off or rebooted");
  release();
  when(unfenced == me, unfenced = NONE);
  when(keeps(FenceIsVerified), restartServer(); demote(); read())
}

/* ---- Clients and properties ---- */

/* After every step, clients commit on every server that lets them, also past the VIP. A commit
 * reaches no replica that it doesn't need. It counts as acknowledged when its wait ends. */
#define commitsWith(p, r) (m[p].writable && (!m[p].waits || confirms(r, p) || !keeps(NoCancel)))
inline commit(p) {
  when(commitsWith(p, left(p)), m[right(p)].lacks = true);
  when(commitsWith(p, right(p)), m[left(p)].lacks = true);
  property(DeposedIsSilent, p == promoted || !commitsWith(p, left(p)) && !commitsWith(p, right(p)))
}

/* NoLoss covers each member that the ledger would promote without an operator. */
inline check() {
  commit(0); commit(1); commit(2);
  property(NoLoss, (lossAccepted || !m[primary].lacks) && (!sameRunID || !m[standby].lacks));
  property(OneWritable, m[0].writable + m[1].writable + m[2].writable <= 1 || protection != Fence && target == 0);
  when(target == Replacement && !m[0].waits && standby != 2 && primary == 0, wasAlone = true)
}

/* This merges states that differ only in what no later step depends on. A member that the ledger doesn't
 * name is assumed to lack commits. */
inline forget(n) {
  when(n != primary && n != standby && n != adding, m[n].lacks = true);
  when(!m[n].acks && n != standby && n != adding && keeps(StartsAsynchronous) && keeps(SourceBeforeAck), m[n].source = NONE);
  when(m[n].seenStandby != NONE, m[n].proposed = false);
  when(m[n].seenPrimary == n && m[n].phase == DEMOTED, m[n].seenPrimary = NONE; m[n].seenStandby = NONE; m[n].current = false);
  when(m[n].seenStandby == n, m[n].seenStandby = NONE);
  when(!writes || m[n].seenPrimary != n && (kind == ByName || m[n].seenStandby == NONE), m[n].current = false)
}

active [3] proctype member() {
  do
  :: atomic {
    started;
    if
    :: step(mayTake, take())
    :: step(mayExpire, expire())
    :: step(mayPromote, catchUp())
    :: step(maySetPrimary, agreeSetPrimary())
    :: step(my.phase == RECORDED, promoteServer(false))
    :: step(my.phase == RECORDED, promoteServer(true))
    :: step(mayAcceptLoss, acceptLoss())
    :: step(mayRead, log("reads the ledger"); read())
    :: step(mayFollow && mayAck, follow(true))
    :: step(mayFollow, follow(false))
    :: step(mayFollow && mayAck && !keeps(SourceBeforeAck), log("acknowledges to its old source"); my.acks = true)
    :: step(mayAdd(left(me)), add(left(me), true))
    :: step(mayAdd(left(me)), add(left(me), false))
    :: step(mayAdd(right(me)), add(right(me), true))
    :: step(mayAdd(right(me)), add(right(me), false))
    :: step(adding == me, log("is named by AddStandby"); setStandby(me, addingRunID)) /* AddStandby.apply */
    :: step(mayLetIn(left(me)), letIn(left(me)))
    :: step(mayLetIn(right(me)), letIn(right(me)))
    :: step(mayDrop, drop(SERVING))
    :: step(mayDrop, drop(DROPPED))
    :: step(mayEndFirstWait, disableSync())
    :: step(my.phase == DROPPED || serves && !keeps(LedgerDropsFirst), disableSync())
    :: step(holder == me && writes, log("has a late DropStandby or SetPrimary agreed"); setStandby(NONE, false))
    :: step(standby == me, log("withdraws as the standby"); setStandby(NONE, false)) /* Trust.apply */
    :: step(my.phase != DEMOTED, log("demotes its server"); demote())
    :: step(mayRelease, log("Release"); release())
    :: step(holder == me && suspect == NONE, log("Release, after a failed demotion"); suspect = me; setHolder(NONE))
    :: step(holder == me && my.phase == SERVING, restartDaemon())
    :: step(true, log("restarts its server"); restartServer())
    :: step(holder == me || suspect == me || unfenced == me || my.phase != DEMOTED, endBoot())
    fi;
    d_step { check(); forget(0); forget(1); forget(2) }
  }
  od
}

/* Member 0 is the primary, 1 its standby, and 2 an asynchronous replica. */
init {
  d_step {
    setting(protection); setting(without); setting(target); setting(takes); setting(kind); setting(acceptedLosses);
    m[0].phase = SERVING; m[0].writable = true; m[0].waits = true;
    m[0].accepts = (kind == AnyReplica -> others(0) : only(1));
    m[1].source = 0; m[1].acks = true;
    m[2].source = 0; m[2].lacks = true;
    each(i, m[i].seenStandby = 1; m[i].current = true);
    started = true
  };
  false /* a process that ends would double the states */
}

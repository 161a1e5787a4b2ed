package proof

import (
	"cmp"

	"github.com/solevip/solevip/internal/problem"
)

// ForMove is the verdict for a planned move. A writer that is being stopped, or doesn't answer,
// commits no heartbeat. Then the ledger's word is all that there is.
func (k Known) ForMove(node string) Verdict {
	k.CheckOverdue = false // the primary is demoted already, so a slow check must not call the move off
	verdict := k.judgeNode(node, Judge)
	switch side := k.Side(node); {
	case verdict.Level == Unproved && k.primaryIsStoppingOrDown():
		return Verdict{Level: Complete}
	case !verdict.Whole() || k.primaryIsStoppingOrDown():
	case side.Loses != "":
		return Verdict{Unproved, Reason{problem.SlotNotCopied, node, side.Loses}}
	case side.Backup != "":
		return Verdict{Unproved, Reason{problem.Unconfirmed, node, side.EndsBackup()}}
	case k.findDoubtForMove(side).isSet():
		return Verdict{Unproved, k.findDoubtForMove(side)}
	}
	return verdict
}

func (k Known) primarySide() Side { return k.Side(k.Record.Groups[k.Group].Data.Primary) }

// primaryIsStoppingOrDown reports whether the primary is being stopped, or doesn't respond. It then
// commits no heartbeat.
func (k Known) primaryIsStoppingOrDown() bool {
	primary := k.primarySide()
	if primary.LockedOut && !primary.Up { // it may serve, and a move would have to kill it
		return false
	}
	return primary.Reports && !primary.Up || k.Record.NewestHeartbeat(k.Group).Last
}

// EndsBackup is the reason against a move to a replica that reports a backup.
func (s Side) EndsBackup() string {
	return "a switchover would abort the backup running on " + s.Node + ", in " + s.Backup
}

// Upcoming is the number of a heartbeat that the writer has not committed yet: the one after the
// last that it has reported may be committed already. It is 0 if a move to the node can't wait for one.
func (k Known) Upcoming(node string) uint64 {
	if primary := k.primarySide(); primary.HasHeartbeat && primary.Node != node && !k.primaryIsStoppingOrDown() {
		return primary.Applied + 2
	}
	return 0
}

// WhyBehind says what keeps a replica from applying the writer's newest writes.
func (s Side) WhyBehind() string {
	switch {
	case !s.isFreshAndUp():
		return "the standby's database server is not responding"
	case s.Breaks != "" || s.Unsure != "":
		return cmp.Or(s.Breaks, s.Unsure)
	case !s.Receiving:
		return "replication is disconnected"
	case !s.Applying:
		return "replay is stopped"
	}
	return "replay is busy with earlier writes, or blocked by a session"
}

// whatPromotionAwaits says what a server that is being promoted waits for, or "".
func (s Side) whatPromotionAwaits() string {
	if s.Unsure == "" && s.Source != "" && s.Applying {
		return "still replaying the received log"
	}
	return s.Unsure
}

package proof

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// Case is what one node knows to explain a database to people. Nothing is decided from it.
type Case struct {
	Known
	Name    string   // of the group in commands; the ledger's differs during a rename
	Members []string // first choice first
	Async   []string // members that never become the standby
	Unread  bool     // the node has not reached the ledger since it started
	// Services says that the group has some. One of them can keep it down while the server writes.
	Services bool
	// Heard reports whether a node's boot was seen to beat. Until then its report may be of any age.
	Heard func(node string) bool
	// PoweredOn reports whether a fenced node has power again. It may be nil.
	PoweredOn func(node string) bool
}

// cause is a problem, and what may excuse it for a while.
type cause = problem.Found

// routineCause is the cause for a problem that an ordinary start, restart or move has, too.
func routineCause(p problem.Problem) cause { return cause{Problem: p, Excuse: problem.Routine} }

// AddStandbyTime covers a replica's start, its first contact with the primary, and becoming the standby.
var AddStandbyTime = problem.NoStandby.Row().Grace.Routine

func (c Case) group() arbiter.Group { return c.Record.Groups[c.Group] }

// isGone reports whether a node is unknown or fenced, or its lease has expired.
func (c Case) isGone(node string) bool {
	n, known := c.Record.Nodes[node]
	return !known || n.Fenced || !c.Alive(node)
}

// isPoweredOff reports whether a node was fenced, and is not known to have power again.
func (c Case) isPoweredOff(node string) bool {
	return c.Record.Nodes[node].Fenced && (c.PoweredOn == nil || !c.PoweredOn(node))
}

// everyCandidate reports whether a condition holds for all members that could be the standby.
func (c Case) everyCandidate(holds func(Side) bool) bool {
	return len(c.Members) > 1 && !slices.ContainsFunc(c.Members, func(node string) bool {
		return node != c.group().Data.Primary && !slices.Contains(c.Async, node) && !holds(c.Side(node))
	})
}

// holderHasAddresses reports whether a node that still renews its lease has the group's addresses
// up.
func (c Case) holderHasAddresses() bool {
	in := c.group()
	inPart := c.Services && in.Suspect.IsZero() && c.Side(in.Holder.Node).Writable
	return (c.Record.Up(c.Group) || inPart) && !c.isGone(in.Holder.Node)
}

// isPromoting reports whether a node has claimed the group, and its server has not become writable
// since.
func (c Case) isPromoting() bool {
	in := c.group()
	holder := c.Side(in.Holder.Node)
	claimed := !in.Holder.IsZero() && in.Suspect.IsZero() && !c.isGone(holder.Node) && !c.holderHasAddresses()
	return claimed && holder.Reports && !holder.Writable && !c.hasCommittedHeartbeat(holder)
}

// daemonIsStarting reports whether a node's daemon has not checked its server yet.
func (c Case) daemonIsStarting(s Side) bool {
	return !s.Reports && c.Record.Nodes[s.Node].Knows > 0
}

// whyNoWrites says why the database takes no writes. It is zero if the holder reports that it does.
// The first match wins, so a cause comes before its effects.
func (c Case) whyNoWrites() cause {
	in := c.group()
	holder, primary := c.Side(in.Holder.Node), c.Side(in.Data.Primary)
	managed := in.Data.Primary != "" && !in.Data.IsDetached()
	switch {
	case c.Unread:
		return cause{Problem: problem.Problem{Code: problem.DatabaseUnreported, What: "the ledger has not been read since the daemon started"}}
	case managed && primary.Lacks != "":
		return cause{Problem: c.Outdated(primary)}
	case !c.holderHasAddresses():
		return c.whyNoServerIsWritable()
	case !c.Heard(holder.Node):
		return cause{Problem: c.unreported(holder)}
	case c.daemonIsStarting(holder):
		return cause{Problem: c.unreported(holder)}
	case in.Data.Primary == "" && !holder.Writable:
		return cause{Problem: c.Unnamed()}
	case !holder.Reports:
		return routineCause(c.serverDown(holder))
	case holder.Stopped && holder.Up && holder.FullDisk == "": // its unit hands the group over first
		return routineCause(c.whyUnusable(holder))
	case in.Data.IsDetached() && holder.NotFound != "": // an upgraded server may take writes
		p := holder.lockedOut()
		p.Remedy = "after a major upgrade, name the new server in database.unit, then"
		return cause{Problem: p}
	case managed && holder.RefusesEverybody() && !holder.Stopped:
		return cause{Problem: holder.failedLogin()}
	case managed && in.Writes() && holder.isCommitting():
		return cause{}
	case !c.whyUnusable(holder).IsZero():
		return cause{Problem: c.whyUnusable(holder)}
	case holder.LockedOut:
		return cause{Problem: holder.lockedOut()}
	case !holder.Writable:
		return routineCause(c.problemOnNode(problem.ServerClosed, holder.Node, c.withLastError(holder, "%s's database server is read-only, although that node has the VIP")))
	case !managed || holder.HasHeartbeat && in.Writes():
		return cause{}
	case holder.Waits && (!holder.Answered || holder.Unanswered) && holder.HindranceCode != problem.WritesHang:
		return cause{Problem: c.whyCommitsWait(holder), Excuse: problem.Routine, Symptom: problem.CommitsWait}
	}
	return routineCause(c.hangProblem(holder))
}

// isCommitting reports whether a primary is healthy: commits end, or wait for something that
// clients do. A disk that is nearly full, or a backup's lock, is only a warning then.
func (s Side) isCommitting() bool {
	heldUp := s.HindranceCode == problem.WritesHeldUp && !(s.Waits && (!s.Answered || s.Unanswered))
	return s.Reports && !s.Stopped && !s.Ails() && (s.HasHeartbeat || s.Committing || heldUp)
}

// hangProblem is the problem of a writable primary that commits no heartbeat, and waits for no
// standby.
func (c Case) hangProblem(primary Side) problem.Problem {
	what := fmt.Sprintf("writes hang on %s's database server", primary.Node)
	if !c.hasCommittedHeartbeat(primary) {
		what = primary.Node + " was promoted, but has not committed a heartbeat write yet"
	}
	return c.problemOnNode(problem.WritesHang, primary.Node,
		printable.WithReason(what, cmp.Or(primary.Unsure, primary.Hindrance)))
}

// hasCommittedHeartbeat reports whether the primary's daemon has committed a heartbeat in this
// epoch.
func (c Case) hasCommittedHeartbeat(primary Side) bool {
	report, _ := c.Record.Nodes[primary.Node].Server(c.Group)
	return report.Committed.Epoch == c.group().Epoch
}

// awaitsFirstHeartbeat reports whether the holder's first heartbeat has neither ended nor failed,
// as after a reload.
func (c Case) awaitsFirstHeartbeat() bool {
	holder := c.Side(c.group().Holder.Node)
	return !c.hasCommittedHeartbeat(holder) && holder.Unsure == "" && holder.Hindrance == ""
}

// whyNoServerIsWritable gives the cause while no node has the addresses up. If the data are not in
// the way, it is only [problem.DatabaseSettling], because package claim has a better reason.
func (c Case) whyNoServerIsWritable() cause {
	in := c.group()
	next := c.Side(in.Data.Primary)
	standby := c.Side(in.Data.Standby)
	standbyIsAlive := standby.Node != "" && !c.isGone(standby.Node)
	if standbyIsAlive && c.Record.MayWrite(c.Group, standby.Node, standby.RunID) == nil {
		next = standby
	}
	switch {
	case next.Node == "":
		return cause{Problem: c.Unnamed()}
	case c.isGone(next.Node):
		return cause{Problem: c.primaryGoneProblem()}
	case next.Reports && (next.FullDisk != "" || next.Stopped || next.LockedOut && !next.Up):
		return cause{Problem: c.whyUnusable(next)}
	}
	return cause{Problem: problem.Problem{Code: problem.DatabaseSettling, What: "no database server has been promoted yet"}}
}

// whyCommitsWait returns the problem of a primary whose commits are not acknowledged.
func (c Case) whyCommitsWait(primary Side) problem.Problem {
	if _, cutOff := c.Newer[primary.Node]; cutOff { // the partner's report is old
		standby := c.group().Data.Standby
		what := fmt.Sprintf("commits on %s wait for %s, which is not responding; %[1]s can't switch to asynchronous commits without a quorum", primary.Node, cmp.Or(standby, "a replica"))
		return c.problemOnNode(problem.CommitsWait, cmp.Or(standby, primary.Node), what)
	}
	if primary.Nominee != "" {
		return c.problemOnNode(problem.CommitsWait, primary.Node, c.withLastError(primary, "commits on %s wait while "+primary.Nominee+" is becoming the synchronous standby"))
	}
	_, why := c.findSuccessor()
	p := why.Problem
	if p.IsZero() || p.Code == problem.CommitsWait {
		standby := c.group().Data.Standby
		return c.problemOnNode(problem.CommitsWait, standby, fmt.Sprintf("commits on %s wait for %s, which is not responding", primary.Node, standby))
	}
	what := fmt.Sprintf("commits on %s wait for a synchronous standby, and none is available", primary.Node)
	if p.Node != primary.Node || p.Code != problem.NoStandby && p.Code != problem.DatabaseUnreported { // those explain nothing
		what += ": " + p.What
	}
	p.What = what
	return p
}

// findSuccessor returns the standby if it has every acknowledged write, and why no node can take
// over.
func (c Case) findSuccessor() (node string, why cause) {
	data := c.group().Data
	switch {
	case data.Primary == "":
		return "", cause{Problem: c.Unnamed()}
	case data.IsDetached():
		return "", cause{Problem: problem.Problem{
			Code: problem.Detached, What: "the database is detached",
			Remedy: "to protect it again, on the primary", Command: problem.Solevip("db", "init", c.Name), RunOn: data.Primary,
		}}
	case data.Standby == "":
		return "", c.whyNoStandby()
	}
	standby := c.Side(data.Standby)
	if why := c.whyCannotBeStandby(standby); !why.IsZero() {
		return "", why
	}
	switch verdict := c.Verdict(standby.Node); {
	case verdict.Level == Proved && c.group().Writes() && c.Side(data.Primary).Writable:
		return standby.Node, cause{}
	case verdict.Level == Proved: // by the ledger's word alone
		return "", routineCause(c.problemOnNode(problem.ServerClosed, data.Primary,
			data.Primary+"'s database server is read-only"))
	case verdict.Code == problem.FencePathBroken:
		return standby.Node, cause{Problem: problem.NewCannotFence(standby.Node, data.Primary, "")}
	case verdict.Level == Complete && verdict == standby.judgeRehearsal():
		return standby.Node, cause{Problem: standby.rehearsalProblem()}
	case verdict.Level == Complete:
		return standby.Node, cause{Problem: problem.Problem{Code: verdict.Code, Node: verdict.Node, What: verdict.Why}}
	case verdict.Code == problem.NoStandby: // the ledger refuses its partner only for another life
		return "", routineCause(c.problemOnNode(problem.ServerRestarted, standby.Node, standby.Node+"'s database server has restarted"))
	default:
		return "", c.explainReason(verdict.Reason)
	}
}

// whyNoStandby says why the primary has no standby. Of several members, it gives the cause of the
// one that is closest to becoming the standby.
func (c Case) whyNoStandby() (best cause) {
	primary := c.Side(c.group().Data.Primary)
	for _, name := range c.Members {
		if name == primary.Node || slices.Contains(c.Async, name) {
			continue
		}
		if why := c.whyNotStandby(primary, c.Side(name)); best.IsZero() || why.Grace().Routine > best.Grace().Routine {
			best = why
		}
	}
	return cmp.Or(best, cause{Problem: problem.Problem{
		Code: problem.NoStandby, Node: primary.Node, What: primary.Node + " is the only member", Remedy: "add a second member to the group",
	}})
}

// whyNotStandby says why a replica is not the standby.
func (c Case) whyNotStandby(primary, replica Side) cause {
	if why := c.whyCannotBeStandby(replica); !why.IsZero() {
		return why
	}
	if why := (Pair{Primary: primary, Standby: replica}).whyNotStandby(); why.isSet() {
		return c.explainReason(why)
	}
	return routineCause(c.problemOnNode(problem.NoStandby, primary.Node,
		c.withLastError(primary, "%s has no synchronous standby yet")))
}

// whyCannotBeStandby says why a replica can't be the standby, whatever the primary does, or is
// zero.
func (c Case) whyCannotBeStandby(s Side) cause {
	data := c.group().Data
	switch report, _ := c.Record.Nodes[s.Node].Server(c.Group); {
	case c.isPoweredOff(s.Node):
		return cause{Problem: problem.NewNodeOff(s.Node)}
	case c.isGone(s.Node):
		return cause{Problem: problem.NewNodeSilent(s.Node)}
	case s.FullDisk != "" || s.Stopped || s.LockedOut && !s.Up:
		return cause{Problem: c.whyUnusable(s)}
	case s.Logins.Code != "":
		return cause{Problem: s.failedLogin()}
	case s.NotSetUp:
		return cause{Problem: c.NeedsCopy(s.Node, s.Node+" is not set up as a replica yet")}
	case data.IsOrdinary(s.Node):
		return cause{Problem: c.NeedsCopy(s.Node, s.Node+"'s database server is detached")}
	case s.OnlyCopy && (s.Errant || !s.Trusted || s.DeadEnd != ""):
		return cause{Problem: c.problemOnNode(problem.OnlyCopy, s.Node, s.Node+" has data that the primary lacks, and may be the only complete copy")}
	case s.DeadEnd != "" && (!s.Errant || s.ClaimsRebuild):
		return cause{Problem: c.needsRebuild(s)}
	case s.Errant:
		return cause{Problem: c.HasErrant(s.Node)}
	case report.RunID == "" && c.daemonIsStarting(s):
		return routineCause(c.unreported(s))
	case !s.Answers(report):
		return routineCause(c.serverDown(s))
	case !s.Trusted && data.CopyOf(s.Node) == "" && s.Applied == 0:
		return cause{Problem: c.NeedsCopy(s.Node, s.Node+" is not set up as a replica yet")}
	}
	return cause{}
}

// Answers reports whether the server was up at its node's last beat.
func (s Side) Answers(report arbiter.Served) bool {
	if s.Reports {
		return s.Up
	}
	return report.RunID != ""
}

// whyUnusable says what keeps a server from serving in any role, or is zero.
func (c Case) whyUnusable(s Side) problem.Problem {
	switch {
	case s.FullDisk != "":
		return FullDisk(s.Node, s.FullDisk)
	case s.Stopped:
		return Stopped(s.Node, s.Start)
	case !s.Up:
		return c.serverDown(s)
	}
	return problem.Problem{}
}

// Unreadable is why a node's server answers no readers, or zero. It still does with a full disk.
func (c Case) Unreadable(node string) problem.Problem {
	if s := c.Side(node); s.Reports && !s.Up && !c.isGone(node) && c.Heard(node) {
		return c.ofGroup(c.whyUnusable(s))
	}
	return problem.Problem{}
}

// explainReason adds the next step to a reason. A fault that a server reports needs a human at
// once.
func (c Case) explainReason(r Reason) cause {
	s := c.Side(r.Node)
	switch {
	case r.Code == problem.NeedsCopy:
		return cause{Problem: c.NeedsCopy(r.Node, r.Why)}
	case s.Breaks != "" && r.Code == s.brokenReason().Code:
		return cause{Problem: c.problemOnNode(r.Code, r.Node, r.Why)}
	case r.Code == problem.NotReceiving:
		r.Why = printable.WithReason(r.Why, c.lastErrorOf(s))
	}
	return routineCause(c.problemOnNode(r.Code, r.Node, r.Why))
}

// lastErrorOf says how the last step on a server failed, or "".
func (c Case) lastErrorOf(s Side) string {
	report, _ := c.Record.Nodes[s.Node].Server(c.Group)
	return report.Note
}

// withLastError formats a sentence about a server's node, and adds how its last step failed.
func (c Case) withLastError(s Side, format string) string {
	return printable.WithReason(fmt.Sprintf(format, s.Node), c.lastErrorOf(s))
}

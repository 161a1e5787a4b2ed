package proof

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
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

// routine is a problem that an ordinary start, restart or move has, too.
func routine(p problem.Problem) cause { return cause{Problem: p, Excuse: problem.Routine} }

// PairingTime covers a replica's start, its first contact with the primary, and becoming the standby.
var PairingTime = problem.NoPartner.Row().Grace.Routine

func (c Case) group() arbiter.Group { return c.Record.Groups[c.Group] }

// gone reports whether a node is proved off, or silent.
func (c Case) gone(node string) bool {
	n, known := c.Record.Nodes[node]
	return !known || n.Fenced || !c.Alive(node)
}

// off reports whether a node was fenced, and is not known to have power again.
func (c Case) off(node string) bool {
	return c.Record.Nodes[node].Fenced && (c.PoweredOn == nil || !c.PoweredOn(node))
}

// everyCandidate reports whether a condition holds for all members that could be the standby.
func (c Case) everyCandidate(holds func(Side) bool) bool {
	return len(c.Members) > 1 && !slices.ContainsFunc(c.Members, func(node string) bool {
		return node != c.group().Data.Writer && !slices.Contains(c.Async, node) && !holds(c.Side(node))
	})
}

// held reports whether a node that still beats has the group's addresses up.
func (c Case) held() bool {
	in := c.group()
	inPart := c.Services && in.Suspect.IsZero() && c.Side(in.Holder.Node).Open
	return (c.Record.Up(c.Group) || inPart) && !c.gone(in.Holder.Node)
}

// opening reports whether a node has claimed the group, and its server has not opened since.
func (c Case) opening() bool {
	in := c.group()
	holder := c.Side(in.Holder.Node)
	claimed := !in.Holder.IsZero() && in.Suspect.IsZero() && !c.gone(holder.Node) && !c.held()
	return claimed && holder.Reports && !holder.Open && !c.committed(holder)
}

// starting reports whether a node's daemon has not looked at its server yet.
func (c Case) starting(s Side) bool {
	return !s.Reports && c.Record.Nodes[s.Node].Knows > 0
}

// down is why the database takes no writes; zero if the holder reports that it does. The first
// match wins, so a cause comes before its effects.
func (c Case) down() cause {
	in := c.group()
	holder, writer := c.Side(in.Holder.Node), c.Side(in.Data.Writer)
	managed := in.Data.Writer != "" && !in.Data.IsDetached()
	switch {
	case c.Unread:
		return cause{Problem: problem.Problem{Code: problem.DatabaseUnreported, What: "the ledger has not been read since the daemon started"}}
	case managed && writer.Lacks != "":
		return cause{Problem: c.Outdated(writer)}
	case !c.held():
		return c.unheld()
	case !c.Heard(holder.Node):
		return cause{Problem: c.unreported(holder)}
	case c.starting(holder):
		return cause{Problem: c.unreported(holder)}
	case in.Data.Writer == "" && !holder.Open:
		return cause{Problem: c.Unnamed()}
	case !holder.Reports:
		return routine(c.serverDown(holder))
	case holder.Stopped && holder.Up && holder.FullDisk == "": // its unit hands the group over first
		return routine(c.unusable(holder))
	case in.Data.IsDetached() && holder.NotFound != "": // an upgraded server may take writes
		p := holder.lockedOut()
		p.Remedy = "after a major upgrade, name the new server in database.unit, then"
		return cause{Problem: p}
	case managed && holder.RefusesEverybody() && !holder.Stopped:
		return cause{Problem: holder.failedLogin()}
	case managed && in.Writes() && holder.commits():
		return cause{}
	case !c.unusable(holder).IsZero():
		return cause{Problem: c.unusable(holder)}
	case holder.LockedOut:
		return cause{Problem: holder.lockedOut()}
	case !holder.Open:
		return routine(c.lookAt(problem.ServerClosed, holder.Node, c.noted(holder, "%s's database server is read-only, although that node has the VIP")))
	case !managed || holder.Beating && in.Writes():
		return cause{}
	case holder.Waits && (!holder.Answered || holder.Unanswered) && holder.HindranceCode != problem.WritesHang:
		return cause{Problem: c.waiting(holder), Excuse: problem.Routine, Symptom: problem.CommitsWait}
	}
	return routine(c.hanging(holder))
}

// commits reports whether a writer is well: commits end, or wait for something that clients do.
// A disk that is all but full, or a backup's lock, is a warning then.
func (s Side) commits() bool {
	heldUp := s.HindranceCode == problem.WritesHeldUp && !(s.Waits && (!s.Answered || s.Unanswered))
	return s.Reports && !s.Stopped && !s.Ails() && (s.Beating || s.Committing || heldUp)
}

// hanging is the problem of an open writer that commits no heartbeat, and waits for nobody.
func (c Case) hanging(writer Side) problem.Problem {
	what := fmt.Sprintf("writes hang on %s's database server", writer.Node)
	if !c.committed(writer) {
		what = writer.Node + " was promoted, but has not committed a heartbeat write yet"
	}
	return c.lookAt(problem.WritesHang, writer.Node, with(what, cmp.Or(writer.Unsure, writer.Hindrance)))
}

// committed reports whether the writer's daemon has committed a heartbeat in this epoch.
func (c Case) committed(writer Side) bool {
	told, _ := c.Record.Nodes[writer.Node].Server(c.Group)
	return told.Committed.Epoch == c.group().Epoch
}

// untried reports whether the holder's first heartbeat has neither ended nor failed, as after a reload.
func (c Case) untried() bool {
	holder := c.Side(c.group().Holder.Node)
	return !c.committed(holder) && holder.Unsure == "" && holder.Hindrance == ""
}

// unheld is why no server is open while no node has the addresses up. Where the data are not in the
// way, the rule's own reason says more, and this one is only [problem.DatabaseSettling].
func (c Case) unheld() cause {
	in := c.group()
	next := c.Side(in.Data.Writer)
	if partner := c.Side(in.Data.Partner); partner.Node != "" && !c.gone(partner.Node) && c.Record.MayWrite(c.Group, partner.Node, partner.Life) == nil {
		next = partner
	}
	switch {
	case next.Node == "":
		return cause{Problem: c.Unnamed()}
	case c.gone(next.Node):
		return cause{Problem: c.writerGone()}
	case next.Reports && (next.FullDisk != "" || next.Stopped || next.LockedOut && !next.Up):
		return cause{Problem: c.unusable(next)}
	}
	return cause{Problem: problem.Problem{Code: problem.DatabaseSettling, What: "no database server has been promoted yet"}}
}

// waiting is the problem of a writer whose commits get no answer.
func (c Case) waiting(writer Side) problem.Problem {
	if _, cutOff := c.Newer[writer.Node]; cutOff { // the partner's report is old
		partner := c.group().Data.Partner
		what := fmt.Sprintf("commits on %s wait for %s, which is not responding; %[1]s can't switch to asynchronous commits without a quorum", writer.Node, cmp.Or(partner, "a replica"))
		return c.lookAt(problem.CommitsWait, cmp.Or(partner, writer.Node), what)
	}
	if writer.Nominee != "" {
		return c.lookAt(problem.CommitsWait, writer.Node, c.noted(writer, "commits on %s wait while "+writer.Nominee+" is becoming the synchronous standby"))
	}
	_, why := c.successor()
	p := why.Problem
	if p.IsZero() || p.Code == problem.CommitsWait {
		partner := c.group().Data.Partner
		return c.lookAt(problem.CommitsWait, partner, fmt.Sprintf("commits on %s wait for %s, which is not responding", writer.Node, partner))
	}
	what := fmt.Sprintf("commits on %s wait for a synchronous standby, and none is available", writer.Node)
	if p.Node != writer.Node || p.Code != problem.NoPartner && p.Code != problem.DatabaseUnreported { // those explain nothing
		what += ": " + p.What
	}
	p.What = what
	return p
}

// successor is the partner if it has every acknowledged write, and why no node can take over.
func (c Case) successor() (node string, why cause) {
	data := c.group().Data
	switch {
	case data.Writer == "":
		return "", cause{Problem: c.Unnamed()}
	case data.IsDetached():
		return "", cause{Problem: problem.Problem{
			Code: problem.Detached, What: "the database is detached",
			Remedy: "to protect it again, on the primary", Command: problem.Solevip("db", "init", c.Name), RunOn: data.Writer,
		}}
	case data.Partner == "":
		return "", c.alone()
	}
	partner := c.Side(data.Partner)
	if why := c.unable(partner); !why.IsZero() {
		return "", why
	}
	switch verdict := c.Verdict(partner.Node); {
	case verdict.Level == Proved && c.group().Writes() && c.Side(data.Writer).Open:
		return partner.Node, cause{}
	case verdict.Level == Proved: // by the ledger's word alone
		return "", routine(c.lookAt(problem.ServerClosed, data.Writer, data.Writer+"'s database server is read-only"))
	case verdict.Code == problem.FencePathBroken:
		return partner.Node, cause{Problem: problem.NewCannotFence(partner.Node, data.Writer, "")}
	case verdict.Level == Complete && verdict == partner.unrehearsed():
		return partner.Node, cause{Problem: partner.rehearsalProblem()}
	case verdict.Level == Complete:
		return partner.Node, cause{Problem: problem.Problem{Code: verdict.Code, Node: verdict.Node, What: verdict.Why}}
	case verdict.Code == problem.NoPartner: // the ledger refuses its partner only for another life
		return "", routine(c.lookAt(problem.ServerRestarted, partner.Node, partner.Node+"'s database server has restarted"))
	default:
		return "", c.explain(verdict.Reason)
	}
}

// alone is why the writer has no partner. Of several members, it is the cause of the one that is
// closest to becoming the partner.
func (c Case) alone() (best cause) {
	writer := c.Side(c.group().Data.Writer)
	for _, name := range c.Members {
		if name == writer.Node || slices.Contains(c.Async, name) {
			continue
		}
		if why := c.unpaired(writer, c.Side(name)); best.IsZero() || why.Grace().Routine > best.Grace().Routine {
			best = why
		}
	}
	return cmp.Or(best, cause{Problem: problem.Problem{
		Code: problem.NoPartner, Node: writer.Node, What: writer.Node + " is the only member", Remedy: "add a second member to the group",
	}})
}

// unpaired is why a replica is not the partner.
func (c Case) unpaired(writer, replica Side) cause {
	if why := c.unable(replica); !why.IsZero() {
		return why
	}
	if why := (Pair{Writer: writer, Partner: replica}).unpairable(); why.found() {
		return c.explain(why)
	}
	return routine(c.lookAt(problem.NoPartner, writer.Node, c.noted(writer, "%s has no synchronous standby yet")))
}

// unable is why a replica can't be the partner, whatever the writer does.
func (c Case) unable(s Side) cause {
	data := c.group().Data
	switch told, _ := c.Record.Nodes[s.Node].Server(c.Group); {
	case c.off(s.Node):
		return cause{Problem: problem.NewNodeOff(s.Node)}
	case c.gone(s.Node):
		return cause{Problem: problem.NewNodeSilent(s.Node)}
	case s.FullDisk != "" || s.Stopped || s.LockedOut && !s.Up:
		return cause{Problem: c.unusable(s)}
	case s.Logins.Code != "":
		return cause{Problem: s.failedLogin()}
	case s.NotSetUp:
		return cause{Problem: c.NeedsCopy(s.Node, s.Node+" is not set up as a replica yet")}
	case data.IsOrdinary(s.Node):
		return cause{Problem: c.NeedsCopy(s.Node, s.Node+"'s database server is detached")}
	case s.OnlyCopy && (s.Extra || !s.Trusted || s.DeadEnd != ""):
		return cause{Problem: c.lookAt(problem.OnlyCopy, s.Node, s.Node+" has data that the primary lacks, and may be the only complete copy")}
	case s.DeadEnd != "" && (!s.Extra || s.ClaimsRebuild):
		return cause{Problem: c.needsRebuild(s)}
	case s.Extra:
		return cause{Problem: c.HasExtra(s.Node)}
	case told.Life == "" && c.starting(s):
		return routine(c.unreported(s))
	case !s.Answers(told):
		return routine(c.serverDown(s))
	case !s.Trusted && data.CopyOf(s.Node) == "" && s.Applied == 0:
		return cause{Problem: c.NeedsCopy(s.Node, s.Node+" is not set up as a replica yet")}
	}
	return cause{}
}

// Answers reports whether the server was up at its node's last beat.
func (s Side) Answers(told arbiter.Served) bool {
	if s.Reports {
		return s.Up
	}
	return told.Life != ""
}

// unusable is what keeps a server from serving in any role, or zero.
func (c Case) unusable(s Side) problem.Problem {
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
	if s := c.Side(node); s.Reports && !s.Up && !c.gone(node) && c.Heard(node) {
		return c.ofGroup(c.unusable(s))
	}
	return problem.Problem{}
}

// explain adds the next step to a reason. A fault that a server reports needs a human at once.
func (c Case) explain(r Reason) cause {
	s := c.Side(r.Node)
	switch {
	case r.Code == problem.NeedsCopy:
		return cause{Problem: c.NeedsCopy(r.Node, r.Why)}
	case s.Breaks != "" && r.Code == s.broken().Code:
		return cause{Problem: c.lookAt(r.Code, r.Node, r.Why)}
	case r.Code == problem.NotReceiving:
		r.Why = with(r.Why, c.note(s))
	}
	return routine(c.lookAt(r.Code, r.Node, r.Why))
}

// note is how the last step on a server failed, or "".
func (c Case) note(s Side) string {
	told, _ := c.Record.Nodes[s.Node].Server(c.Group)
	return told.Note
}

// noted is a sentence about a server's node, with its note.
func (c Case) noted(s Side, format string) string {
	return with(fmt.Sprintf(format, s.Node), c.note(s))
}

func with(what, detail string) string {
	if detail == "" {
		return what
	}
	return what + " (" + detail + ")"
}

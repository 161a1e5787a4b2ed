package proof

import (
	"cmp"
	"fmt"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// ofGroup names the group as the subject, unless the problem is a node's or the ledger's. Then it
// is recognised as the one that the server's own node reports.
func (c Case) ofGroup(p problem.Problem) problem.Problem {
	if p.Code.OfDatabase() {
		p.Group = c.Name
	}
	return p
}

// problemOnNode returns a problem whose details only the server's own node has.
func (c Case) problemOnNode(code problem.Code, node, what string) problem.Problem {
	return problem.Problem{Code: code, Node: node, What: what, Remedy: "for details", Command: problem.Solevip("db", "status", c.Name), RunOn: node}
}

func (s Side) isRebuilding() bool { return s.Fresh && s.Replication != nil && s.Replication.Rebuilding }

func (c Case) serverDown(s Side) problem.Problem {
	if s.LockedOut {
		p := s.lockedOut()
		if s.NewData { // a rebuild gives up data, so it is not offered as the command to paste
			p.What, p.Command, p.RunOn = p.What+HasNewData, "", ""
			p.Remedy = FixNewData + " with " + problem.Solevip("db", "rebuild", c.Name) + " on " + s.Node
		}
		return p
	}
	p := c.problemOnNode(problem.ServerDown, s.Node, c.withLastError(s, "%s's database server is down"))
	if s.isRebuilding() {
		p.What, p.Remedy = s.Node+"'s database server is down for a rewind or rebuild", "wait: solevip starts the server when the running rewind or rebuild has finished"
		p.Command, p.RunOn = "", ""
		return p
	}
	if s.Runs {
		p.What = s.Node + "'s database server is down: the process is running but not responding"
		if note := c.lastErrorOf(s); note != "" { // it may be about an earlier process
			p.What += " (last error: " + note + ")"
		}
	}
	p.Remedy = "read the database server's log; for details"
	return p
}

func (c Case) promotionProblem() problem.Problem {
	holder := c.Side(c.group().Holder.Node)
	p := c.serverDown(holder)
	if holder.Up {
		p.Code = problem.ServerClosed
		p.What = printable.WithReason(holder.Node+"'s database server has not been promoted yet",
			cmp.Or(c.lastErrorOf(holder), holder.whatPromotionAwaits()))
	}
	return p
}

// Advised gives a next step to a server's problem that has none.
func (c Case) Advised(p problem.Problem) problem.Problem {
	if p.Advice() != "" {
		return p
	}
	next := c.problemOnNode(p.Code, p.Node, "")
	if p.Code == problem.ServerDown {
		side := c.Side(p.Node)
		if next = c.serverDown(side); side.isRebuilding() { // the connection's error is expected
			p.What = next.What
		}
	}
	p.Remedy, p.Command, p.RunOn = next.Remedy, next.Command, next.RunOn
	return p
}

func (c Case) unreported(s Side) problem.Problem {
	return c.problemOnNode(problem.DatabaseUnreported, s.Node, s.Node+" has not reported its database state yet")
}

// Unnamed is the problem of a ledger that names no writer.
func (c Case) Unnamed() problem.Problem {
	if former := c.group().Data.Former; former != "" {
		return problem.NewPrimaryUnknown(c.Name, former)
	}
	// The command has no place to run, so it isn't one to paste: on the wrong node it names an empty database.
	return problem.Problem{
		Code: problem.NotSetUp, What: "the database is not set up yet",
		Remedy: "on the node that has the data, run " + problem.Solevip("db", "init", c.Name),
	}
}

func (c Case) acceptLoss() string { return problem.AcceptLoss(c.Name) }

// Outdated is the problem of a writer whose data lack acknowledged writes.
func (c Case) Outdated(s Side) problem.Problem {
	remedy := "restore the newest data, or finish any point-in-time recovery and choose the node with the best data: " + c.acceptLoss()
	switch {
	case s.AtTarget:
		remedy = "check the data; to give up all later writes: " + problem.Solevip("db", "accept-loss", c.Name, "--to", s.Node) + " --reason TEXT"
	case s.Recovering && (s.Up || s.Runs):
		remedy = "wait; if replay stands still, correct what the server's log reports, and restart the server"
	case s.Recovering:
		remedy = "set restore_command and the recovery target, then start the server; if it exits, see its log"
	}
	return problem.Problem{
		Code: problem.DatabaseOutdated, Node: s.Node, What: s.Lacks + ", so solevip refuses to make that server the primary",
		Remedy: remedy,
	}
}

func (c Case) primaryGoneProblem() problem.Problem {
	data, state := c.group().Data, "not responding"
	if c.isPoweredOff(data.Primary) {
		state = "powered off"
	}
	p := problem.Problem{
		Code: problem.DatabasePrimaryGone, Node: data.Primary, What: fmt.Sprintf("only %s has all committed writes, and that node is %s", data.Primary, state),
		Remedy: fmt.Sprintf("bring %s back; if its data is lost for good: %s", data.Primary, c.acceptLoss()),
	}
	if g := c.group(); g.Protection == arbiter.ProtectLease && g.Writes() {
		p.Remedy = fmt.Sprintf("bring %s back; if its data is lost for good, power it off, run %s, and then: %s", data.Primary, problem.Solevip("fence", "confirm", data.Primary), c.acceptLoss())
	}
	if data.Standby != "" && c.isGone(data.Standby) {
		p.What = fmt.Sprintf("only %s and %s have all committed writes, and both are powered off or not responding", data.Primary, data.Standby)
	}
	return p
}

// NeedsCopy is the problem of a replica that db init must set up.
func (c Case) NeedsCopy(node, what string) problem.Problem {
	if c.Side(node).isRebuilding() {
		return problem.Problem{Code: problem.NeedsCopy, Node: node, What: node + " is being rebuilt from the primary", Remedy: "wait until that has finished"}
	}
	command := problem.Solevip("db", "init", c.Name)
	if d, s := c.group().Data, c.Side(node); d.GivenUp > 0 && d.Distrusts > 1 && s.Applied > 0 && !s.NotSetUp && !d.IsOrdinary(node) {
		command = problem.Solevip("db", "rebuild", c.Name) // it was a replica until db accept-loss; db init counts one distrust
	}
	return problem.Problem{Code: problem.NeedsCopy, Node: node, What: what, Remedy: "to clone " + node + " from the primary as a replica, run", Command: command, RunOn: node}
}

// needsRebuild is the problem of a replica at a dead end. Its own node knows what holds the rebuild up.
func (c Case) needsRebuild(s Side) problem.Problem {
	p := c.problemOnNode(problem.NeedsRebuild, s.Node, s.Node+" needs a rebuild, because "+s.DeadEnd)
	if s.ClaimsRebuild || s.isRebuilding() {
		p.Remedy, p.Command, p.RunOn = "wait: solevip is rebuilding it", "", ""
	}
	return p
}

// HasErrant returns the problem of a replica with errant transactions, which can't follow the
// primary.
func (c Case) HasErrant(node string) problem.Problem {
	return problem.Problem{
		Code: problem.ErrantTransactions, Node: node, What: node + " has errant transactions, so it can't replicate from the primary",
		Remedy:  "a rebuild (" + problem.Solevip("db", "rebuild", c.Name) + ") would discard the errant transactions, so list and review them first",
		Command: problem.Solevip("db", "extra", c.Name), RunOn: node,
	}
}

// FixLogin is the remedy for a rejected login. It leads up to solevip reload.
const FixLogin = "allow that login again, or put the current password into the file named by database.password_file, then reload (don't restart) solevip"

// LockedOut is the problem of a server whose state is unknown because it rejects solevip's login.
func LockedOut(node string) problem.Problem {
	return problem.Problem{
		Code: problem.LoginsRefused, Node: node, What: "the database server of " + node + " is running, but refuses solevip's login",
		Remedy: FixLogin, Command: problem.Solevip("reload"), RunOn: node,
	}
}

// HasNewData is added to a rejected login on a new data directory. FixNewData is the remedy, and
// leads up to db rebuild.
const (
	HasNewData = "; the data directory is a new one, without solevip's schema"
	FixNewData = "if the previous data is only unmounted, stop the server and mount that disk; " +
		"otherwise copy the primary's data"
)

// FixPlace is the remedy for a server that is not found.
const FixPlace = "correct the server or the keys under database, then"

func (s Side) lockedOut() problem.Problem {
	p := cmp.Or(s.failedLogin(), LockedOut(s.Node))
	if s.NotFound != "" {
		p.Code, p.What, p.Remedy = problem.ServerNotFound, "solevip can't use the database server of "+s.Node+": "+s.NotFound, FixPlace
	}
	return p
}

// MakeRoom is the remedy for a full disk.
const MakeRoom = "free some space, but don't delete WAL or binary logs by hand"

// FullDisk is the problem of a server that has no room left in a directory.
func FullDisk(node, dir string) problem.Problem {
	return problem.Problem{
		Code: problem.DiskFull, Node: node, What: fmt.Sprintf("the disk of %s on %s is full", dir, node),
		Remedy: MakeRoom,
	}
}

// Stopped is the problem of a server that an operator has stopped. Start is the command that ends that.
func Stopped(node, start string) problem.Problem {
	return problem.Problem{
		Code: problem.ServerStopped, Node: node, What: node + ": the database server was stopped by an operator, and stays stopped",
		Remedy: "to start it", Command: start, RunOn: node,
	}
}

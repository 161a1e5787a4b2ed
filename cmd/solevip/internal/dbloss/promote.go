package dbloss

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// Promotion is the plan of db accept-loss.
type Promotion struct {
	Group    string `json:"group"`
	Primary  string `json:"primary"`
	Position string `json:"position,omitempty"` // of Primary; "" if unknown
	Replays  string `json:"replays,omitempty"`  // what Primary keeps beyond Position, in words
	Previous string `json:"previous_primary,omitempty"`
	Loss     string `json:"loss"`
	Since    string `json:"since,omitempty"` // in words; "" if no loss is expected
	// LostMS estimates the time whose writes are lost; nil if unknown.
	LostMS   *int64    `json:"lost_ms"`
	Fences   string    `json:"fences,omitempty"` // the node that must be fenced first
	Replicas []Replica `json:"replicas"`
	Warnings []string  `json:"warnings,omitempty"`
}

// Replica is the forecast for a member other than the new primary.
type Replica struct {
	Node    string  `json:"node"`
	Outcome Outcome `json:"outcome"`
	Text    string  `json:"text"`
}

// Outcome is how a member becomes a replica of the new primary.
type Outcome string

// The outcomes. Only a member's own server can decide between a rewind and a rebuild.
const (
	Replicates      Outcome = "replicates"
	NeedsRebuild    Outcome = "rebuild"
	RewindOrRebuild Outcome = "rewind-or-rebuild"
	Unknown         Outcome = "unknown"
)

// PlanPromotion describes a request of db accept-loss.
func PlanPromotion(c Cluster, r api.AcceptLossRequest) Promotion {
	g := c.Record.Groups[c.Group]
	// The daemon has checked that the ledger accepts this command.
	after, _ := arbiter.AcceptLoss{
		Node: c.Self, Group: c.Group, Epoch: g.Epoch, To: r.To, Operator: r.Operator, Reason: r.Reason,
	}.AfterFence(c.Record)
	p := Promotion{Group: c.Group, Primary: r.To, Position: c.position(r.To), Previous: g.Data.Primary, Fences: g.Suspect.Node, Replicas: []Replica{}}
	if g.Data.Epoch == 0 { // the named node was never promoted, or the ledger was restored
		p.Previous = cmp.Or(g.Data.Former, g.Data.Primary)
	}
	switch again := after.Groups[c.Group].Suspect; {
	case g.Protection == arbiter.ProtectLease:
		p.Fences = ""
	case g.Writes():
		p.Fences = g.Holder.Node
	case !again.IsZero():
		p.Fences = again.Node
	}
	p.Replays = c.replays(r.To, p.Previous)
	p.estimateLoss(c)
	for _, n := range c.Database.Nodes {
		if n.Node != r.To {
			p.Replicas = append(p.Replicas, p.forecast(c, n, after.Groups[c.Group].Data))
		}
	}
	p.Warnings = p.cautions(c)
	return p
}

func (c Cluster) position(node string) string {
	switch n := c.member(node); {
	case n.LSN != "" && n.Timeline == 0:
		return "LSN " + n.LSN
	case n.LSN != "":
		return fmt.Sprintf("LSN %s on timeline %d", n.LSN, n.Timeline)
	case n.GTID != "":
		return "GTID " + n.GTID
	case node == c.Self && c.Database.Server != nil: // the ledger may have no report of it yet
		return c.Database.Server.Position
	}
	return ""
}

// restarted reports whether a node is the standby, and has lost its right to take over only by a
// restart of its MariaDB or MySQL server. PostgreSQL syncs what it acknowledges.
func (c Cluster) restarted(node string) bool {
	data := c.Record.Groups[c.Group].Data
	reported, _ := c.Record.Nodes[node].Server(c.Group)
	return node == data.Standby && reported.RunID != data.RunID && c.member(node).GTID != ""
}

// replays says what a promotion adds to a node's position, or is "".
func (c Cluster) replays(node, previous string) string {
	switch f := c.facts(node); {
	case f.AtTarget || node == previous && !f.Recovering:
		return ""
	case f.Recovering:
		return "the log up to the target of its recovery"
	case c.restarted(node) && f.Applying: // MariaDB after START SLAVE
		return "any transactions received since replication restarted, which discarded the earlier relay log"
	case c.member(node).GTID != "" && !f.Applying && !f.Receiving:
		return "the complete transactions in its relay log, which are replayed first"
	}
	return "any transactions received but not yet replayed"
}

// received is the last of the primary's heartbeats that a replica has. It is 0 if that is unknown,
// or if the replica's heartbeats may be of another history.
func (c Cluster) received(node string) uint64 {
	n, f, newest := c.member(node), c.facts(node), c.Record.NewestHeartbeat(c.Group)
	if !n.Up || n.Untrusted || node == c.Database.Primary || f.Errant || f.Gap || f.Data != newest.Data {
		return 0
	}
	return max(f.Received, f.Applied)
}

func (p *Promotion) estimateLoss(c Cluster) {
	target, data := c.member(p.Primary), c.Record.Groups[c.Group].Data
	has, newest := c.received(p.Primary), c.Record.NewestHeartbeat(c.Group).Number
	p.Loss = fmt.Sprintf("all writes that %s acknowledged and %s has not received; their number is unknown", p.Previous, p.Primary)
	switch {
	case data.Epoch == 0:
		p.Loss = "all writes that exist only on other nodes; their number is unknown"
		p.Since = "unknown: the ledger has no record of the latest writes"
	case target.Outdated:
		p.Loss = fmt.Sprintf("all writes that %s acknowledged and that are missing from the data now on %s; their number is unknown", p.Previous, p.Primary)
		p.Since = "not known exactly: " + target.Why
	case p.Primary == p.Previous:
		p.Loss = "unknown: " + p.Primary + " was the last primary, so writes are lost only if its data was restored or replaced"
	case target.Up && target.Complete:
		p.Loss, p.LostMS = "none: "+p.Primary+" is the synchronous standby, and has every acknowledged write", new(int64)
	case c.restarted(p.Primary) && c.defect(p.Primary) == "" && c.facts(p.Primary).Applying:
		p.Loss = "any writes that " + p.Primary + " had not replayed when it restarted, and has not received again"
		p.Since = "unknown: the relay log was discarded"
	case c.restarted(p.Primary) && c.defect(p.Primary) == "":
		p.Loss = "any writes that the relay log of " + p.Primary + " has lost; it was the synchronous standby"
		p.Since = "unknown: a restart of the server keeps the relay log, but a machine's crash may cut off its end"
	case has == 0 || newest == 0:
		p.Since = fmt.Sprintf("unknown: %s can't be compared with the last report from %s", p.Primary, p.Previous)
	case has >= newest:
		p.Since = fmt.Sprintf("unknown: %s was up to date at the last report from %s, which may have accepted writes afterwards", p.Primary, p.Previous)
	default:
		lost := time.Duration(newest-has) * proof.Every
		p.LostMS = new(lost.Milliseconds())
		p.Since = fmt.Sprintf("about %v before the last write that %s reported, not counting stalls or downtime%s", lost, p.Previous, c.fencedAt(p.Previous))
	}
}

// fencedAt gives an operator a clock time, because heartbeats have none.
func (c Cluster) fencedAt(node string) string {
	for _, f := range c.Record.Fences {
		if n := c.Record.Nodes[node]; n.Fenced && f.Target == n.Boot && f.State == arbiter.FenceOff && f.At != 0 {
			return fmt.Sprintf("; %s was confirmed powered off at %s", node, time.UnixMilli(f.At).Format(time.DateTime+" MST"))
		}
	}
	return "; the clock time is unknown"
}

func (p Promotion) forecast(c Cluster, n api.DatabaseNode, after arbiter.Data) Replica {
	own, target := c.received(n.Node), c.received(p.Primary)
	diverged := "needs a rebuild if it has client writes that " + p.Primary + " is missing; otherwise solevip tries to rewind it"
	switch {
	case n.Untrusted || after.CopyOf(n.Node) == "":
		return Replica{n.Node, NeedsRebuild, "needs a rebuild"}
	case n.Node == p.Previous:
		return Replica{n.Node, RewindOrRebuild, diverged}
	case own == 0 || target == 0 || own == target:
		return Replica{n.Node, Unknown, "unknown whether " + n.Node + " is ahead of " + p.Primary + "; if so, it may need a rebuild"}
	case own > target:
		return Replica{n.Node, RewindOrRebuild, "is ahead, and " + diverged}
	}
	return Replica{n.Node, Replicates, "is behind " + p.Primary + ", and should catch up without a rebuild"}
}

// defect is why a replica's data may differ from the primary's by more than its lag, or "".
func (c Cluster) defect(node string) string {
	switch f := c.facts(node); {
	case node == c.Database.Primary || c.Database.Primary == "":
	case f.NotSetUp:
		return node + " was never set up as a replica, and may have NONE of the data"
	case f.Gap:
		return "replication to " + node + " has skipped writes, so older writes may be missing as well"
	case c.member(node).Untrusted:
		return node + " needs a rebuild: its data is not known to be a complete replica, so older writes may be missing as well"
	case f.Diverged():
		return node + " has errant transactions, which become part of the primary's data"
	}
	return ""
}

// cautions point out a target that can't serve, and nodes with better data.
func (p Promotion) cautions(c Cluster) (out []string) {
	switch n := c.member(p.Primary); {
	case n.State == api.DatabaseLoginRefused:
		out = append(out, p.Group+" stays down, because "+proof.LockedOut(n.Node).String())
	case !n.Up:
		out = append(out, "the database server on "+p.Primary+" is not known to be up; "+p.Group+" stays down until that server runs")
	}
	if f := c.facts(p.Primary); f.BreaksCode == problem.NotApplying {
		out = append(out, p.Group+" stays down unless "+p.Primary+" can replay all that it has received: "+f.Breaks)
	}
	defect := c.defect(p.Primary)
	if defect != "" {
		out = append(out, defect)
	}
	target := c.received(p.Primary)
	for _, n := range c.Database.Nodes {
		switch own := c.received(n.Node); {
		case n.Node == p.Primary || n.Outdated:
		case n.State == api.DatabaseLoginRefused:
			out = append(out, n.Node+" may have newer data: "+proof.LockedOut(n.Node).String())
		case !n.Up:
		case n.Node == p.Previous:
			out = append(out, "the previous primary "+n.Node+" is up, and may still have every write")
		case n.Complete && n.Node == c.Database.Standby:
			out = append(out, n.Node+" has every acknowledged write; consider --to "+n.Node)
		case (defect != "" || target == 0 && p.Primary != p.Previous) && own > 0 && c.defect(n.Node) == "":
			out = append(out, fmt.Sprintf("%s is an intact replica of %s; consider --to %[1]s", n.Node, p.Previous))
		case target > 0 && own > target:
			out = append(out, fmt.Sprintf("%s is about %v ahead of %s; consider --to %[1]s", n.Node, time.Duration(own-target)*proof.Every, p.Primary))
		}
	}
	return out
}

func (p Promotion) String() string {
	position := cmp.Or(p.Position, "unknown")
	if p.Position != "" && p.Replays != "" {
		position += ", plus " + p.Replays
	}
	rows := [][2]string{{"position of " + p.Primary, position}, {"writes lost", p.Loss}}
	if p.Since != "" {
		rows = append(rows, [2]string{"lost since", p.Since})
	}
	if p.Fences != "" {
		rows = append(rows, [2]string{"fencing", p.Fences + " is not confirmed stopped, and is POWERED OFF first"})
	}
	for _, r := range p.Replicas {
		rows = append(rows, [2]string{r.Node + " afterwards", r.Text})
	}
	rows = append(rows, [2]string{"failover", "not possible until " + p.Primary + " has a synchronous standby"})
	return layout(fmt.Sprintf("%s: accept-loss makes %s the primary", p.Group, p.Primary), rows, p.Warnings)
}

// Next returns the operator's steps after the request was recorded.
func (p Promotion) Next() []string {
	next := []string{"check that " + p.Primary + " accepts writes: " + problem.Solevip("db", "status", p.Group)}
	var nodes []string
	for _, r := range p.Replicas {
		if r.Outcome != Replicates {
			nodes = append(nodes, r.Node)
		}
	}
	if len(nodes) == 0 {
		return next
	}
	on := "on " + strings.Join(nodes, " and ")
	return append(next,
		on+", once running, list any lost writes: "+problem.Solevip("db", "extra", p.Group),
		on+", if the status asks for a rebuild: "+problem.Solevip("db", "rebuild", p.Group))
}

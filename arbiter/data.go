package arbiter

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/solevip/solevip/internal/problem"
)

// A group may have a database. It then matters which nodes have every write that a client was told
// is committed, because two working servers need not have the same data. The ledger knows that,
// because two changes each keep a fixed order. To add a standby, the primary's server first waits
// for it, and then the ledger records it ([AddStandby]). To drop the standby, the ledger records
// that first ([DropStandby]), and then the server stops waiting. So a node that the ledger names
// has every such write, whatever fails in between.

// Data is who has every acknowledged write of the database behind a group. The zero value is a group
// without a database, or one of which nobody said yet who has the data.
type Data struct {
	// Primary is the node with the authoritative data; "" until one is chosen.
	Primary string `json:"writer,omitempty"`
	// Epoch is the newest epoch in which Primary was promoted; 0 if it has not been yet.
	Epoch uint64 `json:"epoch,omitempty"`
	// Standby has every acknowledged write, as long as its server's run ID is RunID. It is "" while
	// the primary has no standby.
	Standby string `json:"partner,omitempty"`
	RunID   string `json:"life,omitempty"`
	// Position is where Primary's log continued from Former's, in the server's own notation. It is
	// for people, and for Former when it comes back.
	Position string `json:"position,omitempty"`
	// Former is the previous primary, until it has every acknowledged write again.
	Former string `json:"former,omitempty"`
	// Clean says that Primary took over as Former's standby. So nothing that Former has beyond
	// Position was acknowledged.
	Clean bool `json:"clean,omitempty"`
	// Earlier and EarlierPosition keep a clean Former and its Position through further failovers, until
	// that node is complete again; from version 5 on.
	Earlier         string `json:"earlier,omitempty"`
	EarlierPosition string `json:"earlier_position,omitempty"`
	// Promotions lists the last promotions of a standby, from version 6 on: see [Data.PastPromotions].
	Promotions string `json:"promotions,omitempty"`
	// LossAccepted is the operator and the reason of the last [AcceptLoss]. It stays through later
	// changes of the primary, until the next such decision.
	LossAccepted string `json:"entrusted,omitempty"`
	// Serial counts the changes of who has the data. An [AddStandby] quotes it.
	Serial uint64 `json:"serial,omitempty"`
	// At is when Primary was last promoted, or chosen by an operator. It is the proposer's wall
	// clock in Unix milliseconds: for people, never compared.
	At int64 `json:"at,omitempty"`
	// DetachedBy is the operator of a [Detach] that is in force, from version 3 on. There is no Standby then.
	DetachedBy string `json:"detached_by,omitempty"`
	// Ordinary are the nodes whose servers were detached and not set up again, sorted, with spaces
	// between them. None of them becomes the standby.
	Ordinary string `json:"ordinary,omitempty"`
	// Copies are the trusted copies as NODE=ID, sorted, with spaces between them: see [Trust]. Without
	// a list, as before version 3, all are trusted. Distrusts counts how often one was taken off it.
	Copies    string `json:"copies,omitempty"`
	Distrusts uint64 `json:"distrusts,omitempty"`
	// Heartbeat is the newest one that a former process reported: see [Record.NewestHeartbeat].
	Heartbeat Heartbeat `json:"heartbeat,omitzero"`
	// GivenUp is the last epoch before an operator chose the primary. Its heartbeats, and those
	// before, may be missing from the data that count.
	GivenUp uint64 `json:"given_up,omitempty"`
	// Unfenced is the primary that its standby has cleared without evidence that it stopped, from version
	// 5 on. It stays until the next [SetPrimary]: before that, the standby may still acknowledge its commits.
	Unfenced Boot `json:"unfenced,omitzero"`
}

// Known reports whether the ledger knows a database behind the group. After a backup was restored it may know of
// one, and not who has the data.
func (d Data) Known() bool { return d.Primary != "" || d.Former != "" }

// Fork is the position beyond which nothing that a node wrote was acknowledged. It is "" unless the
// node is a former primary, and its standby took over.
func (d Data) Fork(node string) string {
	if d.Earlier == node {
		return d.EarlierPosition
	}
	if !d.Clean || d.Former != node || d.Primary == node {
		return ""
	}
	return d.Position
}

// Writes reports whether the group's holder may have its database open for writes.
func (g Group) Writes() bool {
	return !g.Holder.IsZero() && g.Holder.Node == g.Data.Primary && g.Data.Epoch == g.Epoch
}

// MayWrite says why a node may not take a group's database, in words for an operator, or is nil if
// it may. runID is the current run ID of the node's server.
func (r Record) MayWrite(group, node, runID string) error {
	return r.Groups[group].Data.mayWrite(group, node, runID)
}

func (d Data) mayWrite(group, node, runID string) error {
	switch {
	case d.Primary == "" && d.Former != "":
		return problem.NewPrimaryUnknown(group, d.Former)
	case d.Primary == "":
		// It is no Command: on the wrong node it names an empty database.
		return problem.Problem{Code: problem.NotSetUp, What: "no primary has been chosen yet", Remedy: "on the node that has the data, run: " + problem.Solevip("db", "init", group)}
	case d.Primary == node:
		return nil
	case d.IsDetached():
		return d.errDetached()
	case d.Standby != node:
		return problem.Problem{Code: problem.MayLackWrites, Node: node, What: node + " is not the synchronous standby, and may be missing transactions from " + d.Primary}
	case runID == "":
		return problem.Problem{Code: problem.ServerDown, Node: node, What: "the database server on " + node + " is not up"}
	case d.RunID != runID:
		return problem.Problem{
			Code: problem.MayLackWrites, Node: node,
			What: fmt.Sprintf("the database server on %s has restarted, and may have lost transactions that it acknowledged to the primary %s", node, d.Primary),
		}
	}
	return nil
}

// checkData refuses a take by who may not have the database behind the group.
func (c Take) checkData(r Record, g Group) error {
	switch {
	case !g.Data.Known():
		return nil
	case c.Protection != ProtectFence && !g.Data.IsDetached() && !r.KnowsUnfenced():
		return refuse(Unacceptable, "%s has a database, and needs protection %s", c.Group, ProtectFence)
	}
	return g.writable(c.Group, c.Boot, c.RunID)
}

// writable refuses a boot that may not write to the database behind the group.
func (g Group) writable(group string, b Boot, runID string) error {
	if err := g.Data.mayWrite(group, b.Node, runID); err != nil {
		return refuse(Incomplete, "%v", err)
	}
	return nil
}

// restored is what a backup says of the data: who wrote last then. Somebody else may have written since.
func (d Data) restored() Data {
	if d.Primary == "" {
		return d
	}
	return Data{Former: d.Primary, Serial: d.Serial, LossAccepted: d.LossAccepted, At: d.At, Ordinary: d.Ordinary, Copies: d.Copies, Distrusts: d.Distrusts, Unfenced: d.Unfenced}
}

// maxRunID limits the length of a server's run ID, and maxPosition that of a position in its log,
// in bytes.
const (
	maxRunID    = 200
	maxPosition = 4096
)

// checkRunID refuses a run ID that is not one printable word of at most maxRunID bytes.
func checkRunID(runID string) error {
	if !isRunID(runID) {
		return refuse(Unacceptable, "%.40q is not a valid id of a server run", runID)
	}
	return nil
}

func isRunID(runID string) bool {
	strange := func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }
	return runID != "" && len(runID) <= maxRunID && !strings.ContainsFunc(runID, strange)
}

// Package contract is the suite that every database driver must pass, and the simulated server of
// test/sim with them. It states the promises of [database.Driver] as named tests.
//
// It calls a driver in the keeper's order, and remembers which rows were acknowledged to clients.
// It starts no server and knows no kind: each subject's own tests supply the members.
package contract

import (
	"context"
	"slices"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// Member is one server with a table of numbered rows. Only Driver goes through the driver. The
// other methods act as clients, administrators and faults do.
type Member interface {
	Driver() database.Driver
	Peer() dbstate.Peer
	// Connect opens the session of an ordinary user.
	Connect(ctx context.Context) (Session, error)
	// Rows lists the rows that a client can read, in any order.
	Rows(ctx context.Context) ([]int, error)
	// Crash kills the server's processes. What they have written to files stays.
	Crash(ctx context.Context) error
	// Freeze stops the server's processes until they are killed.
	Freeze(ctx context.Context) error
	// PauseReplay is an administrator's pause. The replica still receives and acknowledges.
	PauseReplay(ctx context.Context) error
	// BlockReplay keeps rows from being applied until ctx or the server ends. If the kind has a way
	// to do that which Follow doesn't undo, it uses that way.
	BlockReplay(ctx context.Context) error
	// BeginDump has a client read as a dump tool does, until ctx ends.
	BeginDump(ctx context.Context) error
	// Route returns the address at which this member reaches a source. SetLink affects all of those.
	Route(source dbstate.Peer) (dbstate.Peer, error)
	SetLink(LinkState)
}

// Session is a client's connection.
type Session interface {
	// Insert returns nil only if the server has reported success.
	Insert(ctx context.Context, row int) error
	// Exec runs BEGIN, COMMIT or ROLLBACK.
	Exec(ctx context.Context, statement string) error
	Close()
}

// Trait is a way in which a subject differs from the others, within the contract.
type Trait string

// The traits. Each changes what a promise expects, or says why it doesn't apply.
const (
	// DemoteShutsDown means that UndoDemote can undo only a Drain.
	DemoteShutsDown Trait = "Demote shuts the server down"
	// CatchUpKeepsSource means that the source stays set, and the applier runs, until Promote.
	CatchUpKeepsSource Trait = "CatchUp keeps the source"
	// SyncsReceivedLog means that [dbstate.State.RunID] stays through a restart.
	SyncsReceivedLog Trait = "the received log is synced"
	// EnableSyncEvicts means that EnableSync disconnects another replica that acknowledges, instead
	// of refusing.
	EnableSyncEvicts Trait = "EnableSync evicts other replicas"
	// WaitsByName means that EnableSync needs to do neither.
	WaitsByName Trait = "commits wait for one standby by name"
	// RenewsNothing means that Follow may report a tail as errant without IsTail accepting it.
	RenewsNothing Trait = "IsTail accepts no tail"
	// NoTransactions means that [Session.Exec] is never called.
	NoTransactions Trait = "clients have no transactions"
	// NoInstaller means that [database.Installer] is never called.
	NoInstaller Trait = "there is no installer"
)

// Subject is a kind of server.
type Subject struct {
	// New makes the first, second or third member of a cluster, counted from 0, until t ends. Its
	// server is down. All members have the same data, without rows.
	New func(t *testing.T, index int) Member
	// Traits gives the reason for each trait that the subject has.
	Traits map[Trait]string
	// Virtual says that time is virtual, so that time limits hold exactly.
	Virtual bool
	// Lab names the promises that the lab tier has the time for. "make test-all" checks all of them.
	Lab []string
}

// Run checks all promises on real servers. To save starts, they share one cluster, which each leaves
// protected. A promise that fails leaves a new cluster to the next one.
func Run(t *testing.T, s Subject) {
	for _, name := range s.Lab {
		if !slices.ContainsFunc(Promises, func(p Promise) bool { return p.Name == name }) {
			t.Errorf("there is no promise %q", name)
		}
	}
	shared := newCluster(t, s)
	for _, p := range Promises {
		if shared.spoiled {
			shared.crashAll()
			shared = newCluster(t, s)
		}
		t.Run(p.Name, func(t *testing.T) {
			if !slices.Contains(s.Lab, p.Name) {
				tier.Long(t)
			}
			p.SkipIfInapplicable(t, s)
			if err := shared.check(p); err != nil {
				t.Error(err)
			}
		})
	}
}

// Check returns how a new cluster breaks the promise, or nil. It starts no subtest, so it can run in
// virtual time.
func (p Promise) Check(t *testing.T, s Subject) error {
	return newCluster(t, s).check(p)
}

// SkipIfInapplicable skips a test with the subject's reason, if a trait rules the promise out.
func (p Promise) SkipIfInapplicable(t *testing.T, s Subject) {
	if reason := s.Traits[p.unless]; reason != "" {
		tier.Skip(t, tier.Inapplicable, string(p.unless)+": "+reason)
	}
}

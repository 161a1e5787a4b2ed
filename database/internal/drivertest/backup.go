// Package drivertest gives the tests of each driver the parts of the keeper that they need: the restore
// of a backup, and the upkeep. It stands in for the ledger, and starts no server.
package drivertest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

// Pair is a primary, and the server that gets the backups.
type Pair struct {
	T           *testing.T
	Ctx         func() context.Context
	Primary, To database.Driver
	At          dbstate.Peer // the writer's
	heartbeats  uint64
}

// Heartbeat commits the primary's next heartbeat.
func (p *Pair) Heartbeat() {
	p.T.Helper()
	p.heartbeats++
	if _, err := p.Primary.CommitHeartbeat(p.Ctx(), dbstate.Heartbeat{Data: "D", Number: p.heartbeats}); err != nil {
		p.T.Fatal(err)
	}
}

// Restore runs a script as rebuild_command. It fails the test unless the error is the wanted one, and
// the backup is trusted only without one.
func (p *Pair) Restore(script string, want error) {
	p.T.Helper()
	p.Heartbeat()
	trusted, began := false, time.Now()
	k := database.NewKeeper(database.Options{
		Server: p.To, Clock: func() time.Duration { return time.Since(began) + time.Hour },
		Agree: func(context.Context, arbiter.Command) error { trusted = true; return nil },
	})
	k.Tell(dbstate.GroupState{
		Self: "self", Members: []dbstate.Member{{Peer: p.At}},
		Heartbeat: arbiter.Heartbeat{Data: "D", Number: p.heartbeats},
		Data:      arbiter.Data{Primary: p.At.Node, Copies: p.At.Node + "=id"},
	})
	err := k.Restore(p.Ctx(), database.RestoreCommand{Path: "/bin/sh", Args: []string{"-ec", script}}, func(ctx context.Context, _ string, into any) error {
		found, err := p.Primary.Describe(ctx)
		text, _ := json.Marshal(found)
		return cmp.Or(err, json.Unmarshal(text, into))
	})
	if p.T.Logf("%s: %v", script, err); !errors.Is(err, want) || trusted != (want == nil) {
		p.T.Fatalf("want %v; trusted is %v", want, trusted)
	}
}

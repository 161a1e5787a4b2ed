package database_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"net/netip"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

var (
	db1 = dbstate.Peer{Node: "db1", Address: netip.MustParseAddrPort("192.0.2.11:5432")}
	db2 = dbstate.Peer{Node: "db2", Address: netip.MustParseAddrPort("192.0.2.12:5432")}
)

// This example runs the keeper of node db1 over a driver without data. The keeper promotes the
// server, makes db2 its synchronous standby, and demotes it again. The output shows the order that
// keeps commits safe: the ledger comes first for a promotion, and the server for a new standby.
func Example() {
	boot := arbiter.Boot{Node: "db1", Kernel: "boot-id-1", Incarnation: "state-1"}
	record := newLedger(boot)

	var keeper *database.Keeper
	paired := make(chan struct{})
	started := time.Now()
	keeper = database.NewKeeper(database.Options{
		Group:      "orders",
		Boot:       boot,
		Server:     &memoryServer{state: dbstate.State{Up: true, RunID: "db1-run-1"}},
		AloneAfter: time.Minute,
		Clock:      func() time.Duration { return time.Since(started) },
		// A real program proposes the command to a replicated ledger here.
		Agree: func(_ context.Context, c arbiter.Command) error {
			next, err := arbiter.Apply(record, c)
			if err != nil {
				return err
			}
			record = next
			fmt.Printf("ledger: %T\n", c)
			keeper.Tell(groupState(record)) // the keeper needs every new record
			if _, ok := c.(arbiter.AddStandby); ok {
				close(paired)
			}
			return nil
		},
	})
	keeper.Tell(groupState(record))

	ctx := context.Background()
	if err := keeper.Promote(ctx, record.Groups["orders"].Epoch); err != nil {
		log.Fatal(err)
	}
	fmt.Println("the VIP may come up")

	// Run checks the server, and looks for a standby. A real program keeps it in a goroutine.
	running, stop := context.WithTimeout(ctx, time.Minute)
	go func() {
		<-paired
		stop()
	}()
	keeper.Run(running)
	fmt.Println("the synchronous standby is", record.Groups["orders"].Data.Standby)

	if err := keeper.Demote(ctx, time.Minute, false); err != nil {
		log.Fatal(err)
	}

	// Output:
	// server: apply the received log
	// ledger: arbiter.SetPrimary
	// server: promote
	// the VIP may come up
	// server: make commits wait for db2
	// ledger: arbiter.AddStandby
	// the synchronous standby is db2
	// server: demote
}

// newLedger returns a record in which db1 has the data and holds the group, and db2's server runs.
func newLedger(self arbiter.Boot) (record arbiter.Record) {
	peer, nodes := arbiter.Boot{Node: "db2", Kernel: "boot-id-2", Incarnation: "state-2"}, []string{"db1", "db2"}
	// Each node reports the result of its Keeper.Served with its lease renewals.
	served := arbiter.Servers(map[string]arbiter.Served{"orders": {RunID: "db2-run-1"}})
	for _, c := range []arbiter.Command{
		arbiter.Register{Boot: self, Knows: arbiter.Version, Nodes: nodes},
		arbiter.Register{Boot: peer, Knows: arbiter.Version, Nodes: nodes},
		arbiter.Renew{Boot: peer, Seen: 1, Servers: served},
		arbiter.AcceptLoss{Node: "db1", Group: "orders", To: "db1", Operator: "alice", Reason: "first primary"},
		arbiter.Take{
			Group: "orders", Boot: self, Protection: arbiter.ProtectFence, Addresses: "192.0.2.100", RunID: "db1-run-1",
		},
	} {
		var err error
		if record, err = arbiter.Apply(record, c); err != nil {
			log.Fatal(err)
		}
	}
	return record
}

// groupState returns the part of the ledger's record that the keeper of db1 needs.
func groupState(record arbiter.Record) dbstate.GroupState {
	group := record.Groups["orders"]
	s := dbstate.GroupState{Self: "db1", Group: "orders", Data: group.Data, Holds: group.Writes()}
	if group.Holder.Node == s.Self {
		s.Epoch = group.Epoch
	}
	for _, peer := range []dbstate.Peer{db1, db2} {
		// A real program sets Alive and Fresh only while it sees the member renew its lease.
		told, _ := record.Nodes[peer.Node].Server("orders")
		s.Members = append(s.Members, dbstate.Member{
			Peer: peer, RunID: told.RunID, Report: told, Alive: true, Fresh: true,
		})
	}
	return s
}

// memoryServer is a [database.Driver] without data. A real one sends statements to a database.
type memoryServer struct {
	database.Driver // nil: this example reaches none of the other methods

	mu    sync.Mutex
	state dbstate.State
	row   dbstate.Heartbeat
}

func (m *memoryServer) Check(context.Context) dbstate.State {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state
}

func (m *memoryServer) step(name string, change func(*dbstate.State)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	fmt.Println("server:", name)
	change(&m.state)
	return nil
}

func (m *memoryServer) Start(context.Context, database.Role) error {
	return m.step("start", func(s *dbstate.State) { *s = dbstate.State{Up: true, RunID: rand.Text()} })
}

func (m *memoryServer) CatchUp(ctx context.Context) (dbstate.State, error) {
	err := m.step("apply the received log", func(s *dbstate.State) { *s = dbstate.State{Up: true, RunID: s.RunID} })
	return m.Check(ctx), err
}

func (m *memoryServer) Promote(_ context.Context, wait bool) error {
	return m.step("promote", func(s *dbstate.State) {
		s.Writable, s.Waits = true, wait
		s.Answering = []netip.Addr{db2.Address.Addr()} // here, db2 connects at once
	})
}

func (m *memoryServer) EnableSync(_ context.Context, standby dbstate.Peer) error {
	return m.step("make commits wait for "+standby.Node, func(s *dbstate.State) { s.Waits = true })
}

func (m *memoryServer) DisableSync(context.Context) error {
	return m.step("stop waiting for a standby", func(s *dbstate.State) { s.Waits = false })
}

func (m *memoryServer) Demote(context.Context, bool) error {
	return m.step("demote", func(s *dbstate.State) { s.Writable = false })
}

func (m *memoryServer) UndoDemote(context.Context) error {
	return m.step("undo the demotion", func(s *dbstate.State) { s.Writable = true })
}

func (m *memoryServer) Kill(context.Context) error {
	return m.step("kill", func(s *dbstate.State) { *s = dbstate.State{Process: dbstate.ProcessGone} })
}

func (m *memoryServer) Follow(_ context.Context, primary dbstate.Peer, synchronous bool) error {
	return m.step("follow "+primary.Node, func(s *dbstate.State) {
		s.Writable, s.Source, s.Connected, s.Applying, s.Acknowledges = false, primary.Address, true, true, synchronous
	})
}

func (m *memoryServer) CommitHeartbeat(_ context.Context, row dbstate.Heartbeat) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.row = row
	return fmt.Sprint(row.Number), nil
}

func (m *memoryServer) LastHeartbeat(context.Context) (dbstate.Heartbeat, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.row, nil
}

func (m *memoryServer) Progress(context.Context) (database.Progress, error) {
	return database.Progress{}, errors.ErrUnsupported
}

func (m *memoryServer) Abilities() database.Abilities   { return database.Abilities{} }
func (m *memoryServer) Expect(dbstate.Expected)         {}
func (m *memoryServer) Stopped() dbstate.Stop           { return dbstate.Stop{} }
func (m *memoryServer) AwaitExit(context.Context) error { return errors.ErrUnsupported }
func (m *memoryServer) TestDisks(context.Context) error { return nil }

package sim

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/contract"
)

var simulatedSubject = contract.Subject{Virtual: true, Traits: map[contract.Trait]string{
	contract.NoTransactions: "a simulated client sends each write as one event",
	contract.NoInstaller:    "the simulated operator detaches a server without a driver",
}}

// TestContract holds the simulated server to the same promises as the real ones.
func TestContract(t *testing.T) {
	for _, p := range contract.Promises {
		t.Run(p.Name, func(t *testing.T) {
			p.SkipIfInapplicable(t, simulatedSubject)
			for seed := *from; seed < *from+max(*seeds/2, 1); seed++ {
				if err := checkPromise(t, p, seed, flaw{}); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
		})
	}
}

// checkPromise runs a world without daemons and clients, in which the suite takes their place. The
// world's own invariants are about the daemons, so they are not consulted.
func checkPromise(t *testing.T, p contract.Promise, seed uint64, f flaw) (err error) {
	subject := simulatedSubject
	plan := PlanOf(seed, arbiter.ProtectFence)
	plan.Databases, plan.Members, plan.Prompt, plan.Rewinds = true, 3, seed%3 != 0, seed%2 == 0
	if subject.Traits = maps.Clone(subject.Traits); plan.Rewinds {
		subject.Traits[contract.RenewsNothing] = "the server rewinds, as PostgreSQL does"
	}
	run(t, plan, tracer(), func(w *World) {
		w.queue = queue{}
		var members []contract.Member
		inserted := map[int]bool{}
		for _, s := range w.data[0].servers {
			s.n.running, s.n.kernel = true, &Kernel{n: s.n}
			members = append(members, &contractMember{&statements{p: newProcess(s.n), s: s}, f, inserted})
		}
		subject.New = func(_ *testing.T, index int) contract.Member { return members[index] }
		var done atomic.Bool
		go func() {
			defer done.Store(true)
			err = p.Check(t, subject)
		}()
		for !done.Load() {
			if !w.act() {
				w.sleep(time.Second)
			}
		}
	})
	return err
}

// contractMember is a simulated server for the contract suite. It is also a client's session.
type contractMember struct {
	d        *statements
	flaw     flaw
	inserted map[int]bool // tells clients' rows from heartbeats and test writes
}

func (m *contractMember) Driver() database.Driver {
	if m.flaw.name == "" {
		return m.d
	}
	return flawed{m.d, m}
}

func (m *contractMember) Peer() dbstate.Peer {
	return dbstate.Peer{Node: m.d.s.n.name, Address: netip.AddrPortFrom(m.d.s.n.address, port)}
}

// change has the world act on the server, whether that answers or not.
func (m *contractMember) change(ctx context.Context, do func(s *Server)) error {
	return m.d.p.wait(ctx, "contract", "change", func(answer func()) { do(m.d.s); answer() })
}

func (m *contractMember) Connect(context.Context) (contract.Session, error) { return m, nil }
func (m *contractMember) Exec(context.Context, string) error                { return errors.ErrUnsupported }
func (m *contractMember) Close()                                            {}

func (m *contractMember) Insert(ctx context.Context, row int) error {
	s, acknowledged := m.d.s, false
	err := m.d.p.wait(ctx, "contract", "insert", func(answer func()) {
		m.inserted[row], s.data.written = true, max(s.data.written, row)
		s.write(row, func(ok bool) { acknowledged = ok; answer() })
	})
	if err == nil && !acknowledged {
		return errClosed
	}
	return err
}

func (m *contractMember) Rows(ctx context.Context) (rows []int, err error) {
	err = m.d.now(ctx, "select", func() error {
		k := m.d.s.backup()
		rows = slices.DeleteFunc(slices.Clone(k.log), func(id int) bool {
			return !m.inserted[id] || slices.Contains(k.skipped, id)
		})
		return nil
	})
	return rows, err
}

func (m *contractMember) Crash(ctx context.Context) error {
	return m.change(ctx, func(s *Server) { s.die("crashes") })
}

func (m *contractMember) Freeze(ctx context.Context) error {
	return m.change(ctx, func(s *Server) { s.hangs = s.n.w.now + time.Hour })
}

func (m *contractMember) PauseReplay(ctx context.Context) error {
	return m.change(ctx, func(s *Server) { s.paused = true })
}

func (m *contractMember) BlockReplay(ctx context.Context) error {
	return m.change(ctx, func(s *Server) { s.stuck, s.blocked = s.n.w.now+time.Hour, s.n.w.now })
}

func (m *contractMember) BeginDump(ctx context.Context) error {
	var dump func(*Server)
	dump = func(s *Server) {
		if s.jobs = nil; ctx.Err() == nil {
			s.jobs = aDump
			s.n.w.after(10*time.Millisecond, func() { dump(s) })
		}
	}
	return m.change(ctx, dump)
}

func (m *contractMember) Route(source dbstate.Peer) (dbstate.Peer, error) { return source, nil }

func (m *contractMember) SetLink(state contract.LinkState) {
	_ = m.change(context.Background(), func(s *Server) {
		s.linkCut, s.data.bulk = 0, 0
		switch state {
		case contract.LinkStalled:
			s.data.bulk = s.n.w.now + time.Hour
		case contract.LinkCut:
			s.linkCut = s.n.w.now + time.Hour
		}
	})
}

package dbinit

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/dbkind"
	"github.com/solevip/solevip/internal/problem"
)

// node stands in for a daemon and its server. Each duration says from when on something is so.
type node struct {
	diary
	began                                               time.Time
	up, version, held, closed, isolated, opened, quorum time.Duration
	follows                                             time.Duration // zero: never
	noStandby                                           time.Duration // until then the group has no standby
	standby, restored, restartsInVain                   bool
	untrusted, keep                                     bool
	stopNoted                                           bool // the unit has the note of a stop
	// With missesCheck, an overloaded server misses the check after it has listed its databases.
	overloaded, missesCheck bool
	copying                 time.Duration // how long a copy takes
	primary, serverVersion  string
	failed, errant          string // of the daemon's attempt to replicate
	broken                  error  // why the server's own replication has stopped
	acceptLoss              func(*node) error
	plan                    database.Plan
}

const never = 1000 * time.Hour

func (n *node) is(from time.Duration) bool { return time.Since(n.began) >= from }

func (n *node) Status(context.Context) (api.Status, error) {
	state := n.state()
	d := &api.Database{Primary: n.primary, Restored: n.restored, Server: &api.DatabaseServer{Up: state.Up, Writable: state.Writable, LagMS: -1, Stopped: n.stopNoted}}
	if n.follows > 0 && n.is(n.follows) {
		d.Server.LagMS = 0
	} else if n.keep {
		d.Server.Failed, d.Server.NotSetUp = cmp.Or(n.failed, database.ErrNotSetUp.Error()), n.failed == ""
	}
	d.Server.Errant = n.errant
	d.Nodes = []api.DatabaseNode{{Node: "db1", MayTakeOver: n.standby, Untrusted: n.untrusted}, {Node: "db2", MayTakeOver: true}}
	if done := uint64(time.Since(n.began) / time.Second); n.copying > 0 {
		d.Server.Copying = api.Copying{Phase: "receiving", Bytes: done << 30, TotalBytes: 5 << 40, BytesPerSecond: 1 << 30, LeftMS: 61000}
	}
	d.Unopened = n.primary != "" && !n.is(n.opened)
	if !n.is(n.quorum) {
		d.Primary = ""
	}
	s := api.Status{Quorum: n.is(n.quorum) && (n.isolated == 0 || !n.is(n.isolated))}
	s.Groups = []api.Group{{Name: "orders", Holder: n.primary, Held: n.primary != "" && n.is(n.held), Reason: "db2 can't be fenced", Database: d}}
	if !n.is(n.noStandby) {
		s.Groups[0].Verdict.Cause.Code = problem.NoStandby
	}
	if !n.is(n.version) {
		s.Upgrade = &api.Upgrade{Version: 1, To: 3, WaitsFor: []string{"arb"}}
	}
	return s, nil
}

func (n *node) AcceptLoss(_ context.Context, r api.AcceptLossRequest) error {
	if n.acceptLoss != nil {
		return n.acceptLoss(n)
	}
	if !n.is(n.version) {
		n.did = append(n.did, "too early")
	}
	n.primary = r.To
	return nil
}

func (n *node) Rebuild(ctx context.Context, _ api.RebuildRequest) (api.RebuildAnswer, error) {
	if n.Check(ctx).Writable {
		return api.RebuildAnswer{}, errors.New("this server takes writes")
	}
	select {
	case <-time.After(n.copying):
	case <-ctx.Done():
		return api.RebuildAnswer{}, ctx.Err()
	}
	n.did = append(n.did, "copy")
	return api.RebuildAnswer{}, nil
}

func (n *node) Check(context.Context) dbstate.State {
	if n.missesCheck {
		n.missesCheck = false
		return dbstate.State{Lag: -1}
	}
	return n.state()
}

func (n *node) state() dbstate.State {
	return dbstate.State{Up: n.is(n.up), Version: n.serverVersion, Lag: -1, Writable: n.is(n.up) && (n.closed == 0 || !n.is(n.closed))}
}

func (n *node) Setup(ctx context.Context, p database.Plan) ([]database.Step, error) {
	if n.plan = p; !n.Check(ctx).Up {
		return nil, errors.New("no such socket")
	}
	if p.Kept && n.broken != nil {
		return nil, n.broken
	}
	if n.restartsInVain {
		return []database.Step{with(n.step("restart", 0, nil), func(s *database.Step) { s.Whole = true })}, nil
	}
	return []database.Step{n.step("drop-in", 0, nil)}, nil
}

func (n *node) Contents(context.Context) ([]database.Content, error) {
	n.missesCheck = n.overloaded
	return []database.Content{{Name: "shop", Bytes: 3 << 20}, {Name: "wiki", Bytes: 5 << 30}}, nil
}

func (*node) Cautions(context.Context, database.Plan) ([]dbstate.Problem, error) {
	return []dbstate.Problem{{Text: "pg_waldump is missing", Remedy: "install it"}}, nil
}

func (*node) Received() uint64 { return 0 }

// init runs the command on db1, and returns its plan and all that it wrote.
func (n *node) init(t *testing.T) (Plan, string, error) {
	n.began = time.Now()
	var out strings.Builder
	i := Init{For: database.Plan{Group: "orders", Node: "db1"}, Daemon: n, Server: n, Runner: Runner{&out, &out}}
	i.Kind, _ = dbkind.Lookup("postgresql")
	i.ContentsOf = func(context.Context, string) ([]database.Content, error) {
		return []database.Content{{Name: "shop", Bytes: 1 << 30}}, nil
	}
	if n.keep {
		i.Vouch = func(context.Context, api.VouchRequest) error { n.did = append(n.did, "vouch"); return nil }
	}
	plan, err := i.Plan(t.Context())
	if err == nil {
		plan.Print(&out)
		err = i.Do(t.Context(), plan)
	}
	return plan, out.String(), err
}

func TestInitWaitsBrieflyForTheStandby(t *testing.T) {
	const copying = time.Minute
	for noStandby, want := range map[time.Duration]time.Duration{3 * time.Second: 3 * time.Second, never: syncWithin} {
		synctest.Test(t, func(t *testing.T) {
			took := func(noStandby time.Duration) time.Duration {
				n := node{primary: "db2", closed: time.Second, copying: copying, noStandby: noStandby}
				if _, _, err := n.init(t); err != nil {
					t.Fatal(err)
				}
				return time.Since(n.began)
			}
			usual := took(0)
			if longer := took(usual+noStandby) - usual; longer < want || longer > want+askEvery {
				t.Errorf("with a standby after %v, it takes %v longer, want %v", noStandby, longer, want)
			}
		})
	}
}

func TestInit(t *testing.T) {
	refuses := func(*node) error { return errors.New("refused") }
	for name, row := range map[string]struct {
		node          node
		did, err, out string
	}{
		"it waits for a server that restarts":   {node{up: 20 * time.Second}, "drop-in", "", "waiting for the server of orders"},
		"a server that stays down ends it":      {node{up: never}, "", "the database server is not responding", ""},
		"it waits for the ledger's version":     {node{version: 20 * time.Second}, "drop-in", "", "waiting for the ledger"},
		"an old ledger ends it before any step": {node{version: never}, "", "still waiting for: [arb]", ""},
		"it ends only when the group is held":   {node{held: time.Minute}, "drop-in", "", "3. still running after 55s: the group isn't up on the primary"},
		"it says why the group isn't held":      {node{held: never}, "drop-in", "db2 can't be fenced", ""},
		"without a record the server is as ever": {node{acceptLoss: refuses},
			"drop-in, undo drop-in", "refused", ""},
		"a record in doubt keeps the drop-in":       {node{acceptLoss: refuses, isolated: time.Second}, "drop-in", "may already have recorded", ""},
		"a server that was stopped ends it":         {node{up: never, stopNoted: true}, "", "start it with systemctl", ""},
		"an old note and a missed look are no stop": {node{stopNoted: true, missesCheck: true}, "drop-in", "", ""},
		"a lost answer is no failure": {
			node{acceptLoss: func(n *node) error { n.primary = "db1"; return errors.New("lost") }}, "drop-in", "", "  3. done",
		},
		"a group that was held before doesn't count": {node{opened: time.Minute}, "drop-in", "", "has not promoted the server yet"},
		"a daemon that has just started learns first who as the primary": {
			node{primary: "db2", closed: time.Second, quorum: 3 * time.Second}, "drop-in, copy", "", "waiting for the ledger",
		},
		"a partner that lost its connection keeps its data": {node{primary: "db2", closed: time.Second, standby: true}, "drop-in", "", ""},
		"a server that is about to follow keeps its data":   {node{primary: "db2", closed: time.Second, follows: 4 * time.Second}, "drop-in", "", ""},
		"a replica that was set up by hand gets a copy":     {node{primary: "db2", closed: time.Second, follows: 1, untrusted: true}, "drop-in, copy", "", "--keep-data skips the rebuild"},
		"an operator may vouch for it":                      {node{primary: "db2", closed: time.Second, follows: 1, untrusted: true, keep: true}, "drop-in, vouch", "", "solevip compares nothing"},
		"also before the account has reached it":            {node{primary: "db2", closed: time.Second, follows: time.Minute, untrusted: true, keep: true}, "drop-in, vouch", "", ""},
		"but not for a server that doesn't follow":          {node{primary: "db2", closed: time.Second, untrusted: true, keep: true}, "", "its data can't be kept", ""},
		"a restored ledger is named before the decision":    {node{restored: true}, "drop-in", "", "was restored from a backup"},
		"a missed look is named before the decision":        {node{overloaded: true}, "drop-in", "", "whether this server is a replica could not be read"},
		"an untested version is only a warning":             {node{serverVersion: "25.1"}, "drop-in", "", "PostgreSQL 25 is untested"},
		"a restart in vain is a failure":                    {node{restartsInVain: true}, "restart, undo restart", "doesn't have all", ""},
		"a replica is named before it becomes the writer":   {node{closed: -time.Second, held: never}, "drop-in", "the group isn't up", "read-only or a replica"},
		"the first plan shows the data":                     {node{}, "drop-in", "", "     db1 has: shop (3.0 MB), wiki (5.0 GB)\n  2. record db1"},
		"a copy of an hour shows bytes, rate and time left": {
			node{primary: "db2", closed: time.Second, copying: time.Hour}, "drop-in, copy", "", "of about 5.00 TB (50 %), 1.0 GB/s, 1m1s left",
		},
		"the copy waits until the daemon has closed the server": {
			node{primary: "db2", closed: 3 * time.Second}, "drop-in, copy", "", "     db2 has: shop (1.0 GB)\n  2. replace",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := row.node
				_, out, err := n.init(t)
				if (err == nil) != (row.err == "") || err != nil && !strings.Contains(err.Error(), row.err) {
					t.Errorf("error %v, want %q", err, row.err)
				}
				if did := strings.Join(n.did, ", "); did != row.did || !strings.Contains(out, row.out) {
					t.Errorf("did %q, want %q; wrote\n%s", did, row.did, out)
				}
			})
		})
	}
}

func TestPlanNamesWhatIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := node{primary: "db2", closed: time.Second}
		plan, out, err := n.init(t)
		if err != nil || !n.plan.Replaced || !n.plan.Managed || n.plan.Data {
			t.Fatalf("%v, with %+v", err, n.plan)
		}
		encoded, _ := json.Marshal(plan)
		for _, want := range []string{"database wiki (5.0 GB), which db2 does NOT have", "pg_waldump is missing; install it"} {
			if !strings.Contains(out, want) || !strings.Contains(string(encoded), want) {
				t.Errorf("no %q in\n%s%s", want, out, encoded)
			}
		}
		if want := `{"node":"db1","steps":["drop-in","replace`; !strings.HasPrefix(string(encoded), want) {
			t.Errorf("released fields: %s", encoded)
		}
	})
}

func TestInitEndsWithTheNextStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, out, err := new(node).init(t); err != nil || !strings.HasSuffix(out, "next: on db2, set up the replica: solevip db init orders\n") {
			t.Errorf("%v: %s", err, out)
		}
	})
	d := &api.Database{Nodes: []api.DatabaseNode{{Node: "db1"}, {Node: "db2"}, {Node: "db3", Untrusted: true}}}
	for managed, want := range map[bool]string{false: "on db2 and db3,", true: "on db3,"} {
		if got := nextStep(database.Plan{Group: "orders", Node: "db1", Managed: managed}, d); got != want+" set up the replica: solevip db init orders" {
			t.Error(got)
		}
	}
}

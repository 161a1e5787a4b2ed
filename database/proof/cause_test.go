package proof

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// site is a pair that serves, as any node sees it.
type site struct {
	Pair
	group               arbiter.Group
	off, silent, unseen []string
	reloaded            bool   // the daemons have committed no heartbeat yet
	down                string // the groups that their holders don't have up
	services            bool
	note                string
}

func serving() site {
	data := arbiter.Data{Primary: "db1", Epoch: 3, Standby: "db2", RunID: "life", Serial: 7, Copies: "db1=db1 db2=db2"}
	return site{Pair: well(), group: arbiter.Group{Epoch: 3, Holder: arbiter.Boot{Node: "db1"}, Data: data}}
}

func (s site) seen() Case {
	r := arbiter.Record{Version: arbiter.Version, Nodes: map[string]arbiter.Node{}, Groups: map[string]arbiter.Group{"db": s.group}}
	for _, side := range []Side{s.Primary, s.Standby} {
		report := arbiter.Served{RunID: side.RunID, Copy: side.Node, Note: s.note}
		if !s.reloaded {
			report.Committed = arbiter.Heartbeat{Data: "D", Epoch: s.group.Epoch}
		}
		if side.Reports {
			report.Facts = side.Facts.String()
		}
		r.Nodes[side.Node] = arbiter.Node{
			Boot: arbiter.Boot{Node: side.Node}, Knows: arbiter.Version, Down: s.down,
			Fenced:  slices.Contains(s.off, side.Node),
			Servers: arbiter.Servers(map[string]arbiter.Served{"db": report}),
		}
	}
	alive := func(node string) bool { return !slices.Contains(s.silent, node) }
	heard := func(node string) bool { return !slices.Contains(s.unseen, node) }
	known := Known{Record: r, Group: "db", Fresh: alive, Alive: alive, Obstacle: func(string) string { return s.Obstacle }}
	return Case{Known: known, Name: "orders", Members: []string{"db1", "db2"}, Heard: heard, Services: s.services}
}

func (s *site) alone()         { s.group.Data.Standby, s.group.Data.RunID, s.Primary.Waits = "", "", false }
func (s *site) crash(of *Side) { of.Facts, of.RunID = Facts{}, "" }

// causeRow is a change to a pair that serves. Passes says that the cause needs no human at first.
type causeRow struct {
	change func(*site)
	code   problem.Code
	what   string
	passes bool
}

func (row causeRow) check(t *testing.T, ask func(Watch, time.Duration, Case) problem.Problem) {
	s, w := serving(), Watch{}
	w.Note(0, s.seen())
	row.change(&s)
	w.Note(time.Second, s.seen())
	if first := ask(w, 2*time.Second, s.seen()); first.Code == problem.DatabaseSettling != row.passes {
		t.Errorf("at first: %s: %v", first.Code, first)
	}
	w.Note(time.Minute, s.seen())
	got := ask(w, time.Minute, s.seen())
	if got.Code != row.code || !strings.Contains(got.What, row.what) || strings.Contains(got.What, "orders") {
		t.Errorf("%s: %v; want %s: %s", got.Code, got, row.code, row.what)
	}
	if got.Code == problem.DiskFull && got.Group != "orders" {
		t.Errorf("it would be listed beside the node's own report: %+v", got)
	}
	if strings.Contains(got.Command, "accept-loss") || strings.Contains(got.Command, "rebuild") {
		t.Errorf("a command gives up data: %s", got.Command)
	}
}

func TestWhyADatabaseTakesNoWrites(t *testing.T) {
	for name, row := range map[string]causeRow{
		"it writes":                          {func(*site) {}, "", "", false},
		"it writes alone":                    {(*site).alone, "", "", false},
		"it writes as it did before db init": {func(s *site) { s.group.Data, s.Primary.HasHeartbeat = arbiter.Data{}, false }, "", "", false},
		"nobody ran db init":                 {func(s *site) { s.group = arbiter.Group{} }, problem.NotSetUp, "not set up", false},
		"the ledger is from a backup":        {func(s *site) { s.group = arbiter.Group{Data: arbiter.Data{Former: "db1"}} }, problem.PrimaryUnknown, "db1 was the primary", false},
		"the report may be from before boot": {func(s *site) { s.unseen = []string{"db1"} }, problem.DatabaseUnreported, "db1", false},
		"the daemon has not looked yet":      {func(s *site) { s.Primary = Side{Node: "db1"} }, problem.DatabaseUnreported, "db1", false},
		"the server has crashed":             {func(s *site) { s.crash(&s.Primary) }, problem.ServerDown, "db1's database server is down", false},
		"the server rejects the login":       {func(s *site) { s.crash(&s.Primary); s.Primary.LockedOut = true }, problem.LoginsRefused, "db1 is running", false},
		"the server refuses everybody": {func(s *site) {
			s.Primary.Logins = Logins{Code: problem.RefusesEverybody, Why: "no segment", Remedy: "restart it"}
		}, problem.RefusesEverybody, "db1: no segment", false},
		"the heartbeat can't log in":         {func(s *site) { s.Primary.HasHeartbeat, s.Primary.LockedOut = false, true }, problem.LoginsRefused, "db1 is running", false},
		"the server is being stopped":        {func(s *site) { s.Primary.Stopped = true }, problem.ServerStopped, "by an operator", true},
		"the server was stopped":             {func(s *site) { s.crash(&s.Primary); s.Primary.Stopped = true }, problem.ServerStopped, "by an operator", false},
		"the server has restarted":           {func(s *site) { s.Primary.Writable = false }, problem.ServerClosed, "db1's database server is read-only", true},
		"its data are older":                 {func(s *site) { s.Primary.Lacks = "db1 lacks writes" }, problem.DatabaseOutdated, "db1 lacks writes", false},
		"no heartbeat fits on the full disk": {func(s *site) { s.Primary.FullDisk, s.Primary.HasHeartbeat = "/data", false }, problem.DiskFull, "/data on db1", false},
		"the full disk ended the server":     {func(s *site) { s.crash(&s.Primary); s.Primary.FullDisk = "/wal" }, problem.DiskFull, "/wal on db1", false},
		"writes hang":                        {func(s *site) { s.Primary.HasHeartbeat = false }, problem.WritesHang, "db1", true},
		"a heartbeat fits on the full disk":  {func(s *site) { s.Primary.FullDisk = "/data" }, "", "", false},
		"only the heartbeat is late":         {func(s *site) { s.Primary.HasHeartbeat, s.Primary.Committing = false, true }, "", "", false},
		"a backup holds its lock":            {func(s *site) { s.Primary.HasHeartbeat, s.Primary.HindranceCode = false, problem.WritesHeldUp }, "", "", false},
		"a disk that hangs silences the standby": {func(s *site) {
			s.Primary.HasHeartbeat, s.Primary.Answered, s.Primary.HindranceCode, s.Primary.Hindrance = false, false, problem.WritesHang, "its storage"
		}, problem.WritesHang, "its storage", true},
		"commits wait": {func(s *site) { s.Primary.HasHeartbeat, s.Primary.Answered = false, false }, problem.CommitsWait, "wait for db2", true},
		"commits wait for a full disk": {func(s *site) { s.Primary.HasHeartbeat, s.Primary.Unanswered, s.Standby.FullDisk = false, true, "/data" },
			problem.DiskFull, "wait for a synchronous standby, and none is available: the disk of /data on db2", true},
		"the holder's server does not open": {func(s *site) {
			s.down, s.reloaded, s.Primary.Writable = "db", true, false
		},
			problem.ServerClosed, "db1's database server has not been promoted yet", true},
		"the login fails on a new data directory": {func(s *site) {
			s.crash(&s.Primary)
			s.Primary.LockedOut, s.Primary.NewData = true, true
		}, problem.LoginsRefused, HasNewData, false},
		"only a service is down":    {func(s *site) { s.down, s.services = "db", true }, "", "", false},
		"it has closed for a move":  {func(s *site) { s.down, s.Primary.Writable = "db", false }, problem.DatabaseSettling, "", true},
		"the only copy is off":      {func(s *site) { s.alone(); s.off = []string{"db1"} }, problem.DatabasePrimaryGone, "only db1 has all committed writes, and that node is powered off", false},
		"both copies are gone":      {func(s *site) { s.silent = []string{"db1", "db2"} }, problem.DatabasePrimaryGone, "only db1 and db2", false},
		"the standby can take over": {func(s *site) { s.off = []string{"db1"} }, problem.DatabaseSettling, "", true},
	} {
		t.Run(name, func(t *testing.T) { row.check(t, Watch.Down) })
	}
}

func TestAPrimaryIsNotDownBeforeItsFirstHeartbeat(t *testing.T) {
	s, w := serving(), Watch{}
	s.reloaded, s.Primary.HasHeartbeat = true, false
	w.Note(0, s.seen())
	if first, later := w.Down(time.Second, s.seen()), w.Down(time.Minute, s.seen()); first.Code != problem.DatabaseUnreported || later.Code != problem.WritesHang {
		t.Errorf("at first %s, and later %s", first.Code, later.Code)
	}
	s.Primary.Unsure = "no heartbeat: refused"
	if failed := w.Down(time.Second, s.seen()); failed.Code != problem.DatabaseSettling {
		t.Errorf("after a heartbeat has failed: %s", failed.Code)
	}
}

func TestWhyNoStandbyCanTakeOver(t *testing.T) {
	for name, row := range map[string]causeRow{
		"it can":                   {func(*site) {}, "", "", false},
		"its rehearsal is pending": {func(s *site) { s.Standby.Rehearsal.Pending = "not finished" }, problem.Unconfirmed, "db2: not finished", true},
		"its rehearsal has failed": {func(s *site) { s.Standby.Rehearsal = Rehearsal{Code: problem.DataUnreadable, Failed: "no key"} }, problem.DataUnreadable, "db2: no key", false},
		"it is behind":             {func(s *site) { s.Standby.Applied = 60 }, problem.Behind, "replay on db2 is 40 s behind", true},
		"its server has crashed":   {func(s *site) { s.crash(&s.Standby) }, problem.ServerDown, "db2's database server is down", false},
		"its server has restarted": {func(s *site) { s.Standby.RunID = "second" }, problem.ServerRestarted, "db2",
			true},
		"a move restarts it":  {func(s *site) { s.alone(); s.crash(&s.Standby); s.group.Epoch++ }, problem.ServerDown, "db2", true},
		"it is being rebuilt": {func(s *site) { s.crash(&s.Standby); s.Standby.Replication = &Replication{Rebuilding: true} }, problem.ServerDown, "down for a rewind or rebuild", false},
		"db init is cloning it": {func(s *site) {
			s.alone()
			s.Standby.NotSetUp, s.Standby.Replication = true, &Replication{Rebuilding: true}
		}, problem.NeedsCopy, "db2 is being rebuilt", false},
		"it is off":                {func(s *site) { s.off = []string{"db2"} }, problem.NodeFenced, "db2 is powered off", false},
		"it is silent":             {func(s *site) { s.silent = []string{"db2"} }, problem.NodeSilent, "db2 is not responding", false},
		"its disk is full":         {func(s *site) { s.Standby.FullDisk = "/data" }, problem.DiskFull, "/data on db2", false},
		"it has a filter":          {func(s *site) { s.Standby.Breaks, s.Standby.BreaksCode = "a filter", problem.WritesLeftOut }, problem.WritesLeftOut, "db2: a filter", false},
		"it has no copy":           {func(s *site) { s.alone(); s.Standby.NotSetUp = true }, problem.NeedsCopy, "db2 is not set up as a replica yet", false},
		"its copy is not trusted":  {func(s *site) { s.alone(); s.group.Data.Copies = "db1=db1" }, problem.NeedsCopy, "db2 needs a rebuild", false},
		"it has more":              {func(s *site) { s.alone(); s.Standby.Errant, s.Standby.RunID = true, "" }, problem.ErrantTransactions, "db2", false},
		"it doesn't receive":       {func(s *site) { s.alone(); s.Standby.Receiving = false }, problem.NotReceiving, "db2 is not replicating", true},
		"the pairing never comes":  {(*site).alone, problem.NoStandby, "no synchronous standby yet", true},
		"it can't fence":           {func(s *site) { s.Standby.Obstacle = "no path" }, problem.FencePathBroken, "db2 can't fence db1", false},
		"it is on standby":         {func(s *site) { s.Obstacle = "db2 is on standby" }, problem.NodeIneligible, "standby", false},
		"the database is detached": {func(s *site) { s.alone(); s.group.Data.DetachedBy = "ann" }, problem.Detached, "detached", false},
		"the primary is closed":    {func(s *site) { s.Primary.Writable = false }, problem.ServerClosed, "db1", true},
	} {
		t.Run(name, func(t *testing.T) {
			row.check(t, func(w Watch, now time.Duration, c Case) problem.Problem {
				node, why := w.Successor(now, c)
				if why.IsZero() && node != "db2" {
					t.Errorf("no cause, and the successor is %q", node)
				}
				return why
			})
		})
	}
}

func TestEveryReasonHasACode(t *testing.T) {
	for _, s := range scenarios {
		p := well()
		s.change(&p)
		if v := Judge(p); v.Code == "" || v.Node == "" {
			t.Errorf("%s: %+v", s.name, v.Reason)
		}
	}
}

func TestARehearsalRefusesNoMoveOfAPrimaryThatStopsOrFails(t *testing.T) {
	for name, change := range map[string]func(*Side){
		"":                 func(*Side) {},
		"it is stopping":   func(s *Side) { s.Stopped = true },
		"it has crashed":   func(s *Side) { s.Up = false },
		"its commits hang": func(s *Side) { s.HindranceCode = problem.WritesHang },
	} {
		s := serving()
		s.Standby.Rehearsal = Rehearsal{Code: problem.DataUnreadable, Failed: "no key"}
		change(&s.Primary)
		if why, _ := s.seen().Unrehearsed("db2"); why.IsZero() == (name == "") {
			t.Errorf("%q: the refusal is %q", name, why.What)
		}
	}
}

package doctor

import (
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// seenFrom is the status of db1, which has a quorum and holds group db.
func seenFrom(db2 api.Machine) api.Status {
	db2.Name = "db2"
	return api.Status{
		Node: "db1", Version: "1", Quorum: true, Problems: []api.Problem{},
		Nodes: []api.Machine{{Name: "db1"}, db2}, Groups: []api.Group{{Name: "db", Protection: "fence", Held: true}},
	}
}

// deadPaths are the ledger's port, the database's, and the adverts of db2.
func deadPaths(runs bool) []Finding {
	timeout := errors.New("i/o timeout")
	a := Adverts{Way: "on eth0 by multicast", Members: []string{"db2"}}
	if runs {
		a.Running = a.Members
	}
	return append([]Finding{
		Peer{Name: "db2", Address: "10.0.0.6:7420", Runs: runs, Err: timeout}.Judge(),
		Port{Peer: "db2", Purpose: "copies", Address: netip.MustParseAddrPort("10.0.0.6:7421"), Err: timeout}.Judge(),
	}, a.Judge()...)
}

func TestANodeThatIsAwayIsOneFinding(t *testing.T) {
	var (
		silent, fenced = seenFrom(api.Machine{Silent: true}), seenFrom(api.Machine{Silent: true, Fenced: true})
		on             = Fence{Node: "db2", Works: true, Found: []string{"ipmi says on"}}
		off            = Fence{Node: "db2", Works: true, Off: true, Found: []string{"ipmi says off"}}
		broken         = Fence{Node: "db2", Fails: true, Found: []string{"ipmi fails"}}
	)
	after := func(f api.Fence) api.Status {
		s := fenced
		f.Target, f.By = "db2", "db1"
		s.Fences = []api.Fence{{Target: "db3", State: "off", Reason: "another node's"}, f}
		return s
	}
	stale := fenced
	stale.Quorum = false
	for _, row := range []struct {
		name    string
		status  api.Status
		contact Contact
		fence   Fence
		excused bool
		want    []string
	}{
		{"proved off, with its device gone, too", after(api.Fence{State: "off", Group: "db"}), NoAnswer, broken, true,
			[]string{"problem peer db2: db2 was fenced or confirmed dead, and has not rejoined (by db1: the node stopped responding); find out why db2 failed, then power it on"}},
		{"proved off for a reason", after(api.Fence{State: "off", Group: "db", Reason: "the demote hook failed"}), NoAnswer, off, true,
			[]string{"problem peer db2: db2 was fenced or confirmed dead, and has not rejoined (by db1: the demote hook failed); power the node on, and fix the cause"}},
		{"confirmed by an operator", after(api.Fence{State: "off", Operator: "ann", Reason: "pulled the plug"}), NotTried, Fence{}, true,
			[]string{"problem peer db2: db2 was fenced or confirmed dead, and has not rejoined (by operator ann: pulled the plug)..."}},
		{"fenced, and booted since", fenced, NobodyListens, on, true, []string{"warning peer db2: was fenced, and is powered on again; the daemon is not running:..."}},
		{"silent is not off", silent, NoAnswer, on, true, []string{"problem peer db2: db2 is not responding, and its machine is unreachable; check that the machine is up..."}},
		{"silent, and the device says off", silent, NoAnswer, off, true, []string{"problem peer db2: db2 is not responding, and its fence device reports power off..."}},
		{"a broken device is a fault of its own", silent, NoAnswer, broken, true, []string{"problem peer db2: db2 is not responding...", "problem fence db2: no fencing level..."}},
		{"never seen", seenFrom(api.Machine{RenewalAgeMS: -1}), NoAnswer, on, true, []string{"problem peer db2: db2 has never joined the cluster, and its machine is unreachable..."}},
		{"stopped", silent, NobodyListens, on, true,
			[]string{"warning peer db2: the daemon is not running: nothing listens at 10.0.0.6:7420; start the daemon: systemctl start solevip"}},
		{"stopped, with the ledger elsewhere", silent, MachineAnswers, on, true, []string{"warning peer db2: the machine is up, but the daemon is not responding..."}},
		{"frozen", silent, PortAccepts, on, true, []string{"problem peer db2: the daemon accepts connections, but is not responding..."}},
		{"on standby, and switched off", seenFrom(api.Machine{Silent: true, OutOfService: "ann: disks"}), NoAnswer, off, true,
			[]string{"warning peer db2: db2 is out of service (set by ann: disks), and is not responding; when the work is done, start the machine and its daemon, then: solevip node online db2"}},
		{"without a quorum, the ledger is old news", stale, NoAnswer, on, false, []string{"problem peer db2: is unreachable, and this node can't read the ledger to find..."}},
		{"without a daemon, the device tells", api.Status{}, NoAnswer, off, false, []string{"problem peer db2: is unreachable, and its fence device reports power off..."}},
	} {
		t.Run(row.name, func(t *testing.T) {
			got := Other{Name: "db2", Contact: row.contact, Refuses: "10.0.0.6:7420", Paths: deadPaths(false), Fence: row.fence}.Judge(row.status)
			says(t, got.Findings, row.want...)
			if got.Excused != row.excused || !got.Gone {
				t.Errorf("excused %t, gone %t", got.Excused, got.Gone)
			}
		})
	}
}

func TestOnlyANodeThatRunsHasItsPathsBlamed(t *testing.T) {
	paths := append(deadPaths(true), Callback{Peer: "db2"}.Judge())
	blamed := []string{"problem peer db2: the daemon is running, but can't be reached...", "problem peer db2: can't be reached for copies...", "problem adverts db2: db2 runs, but..."}
	judge := func(db2 api.Machine, c Contact) NodeState {
		return Other{Name: "db2", Contact: c, Paths: paths}.Judge(seenFrom(db2))
	}

	got := judge(api.Machine{}, NoAnswer)
	says(t, got.Findings, append(slices.Clone(blamed), "ok peer db2...")...)
	if got.Excused || got.Gone || got.Summary != "" {
		t.Errorf("a node that beats: %+v", got)
	}
	says(t, judge(api.Machine{OutOfService: "ann"}, DaemonAnswers).Findings, append([]string{"warning peer db2: db2 is out of service..."}, blamed...)...)
	says(t, judge(api.Machine{Silent: true}, DaemonAnswers).Findings, append([]string{"warning peer db2: the daemon responds, but does not renew..."}, blamed...)...)
}

func TestVerdictsAndProblemsAreSaidOnce(t *testing.T) {
	const daemon = "ok daemon: runs as db1; quorum"
	with := func(s api.Status, v api.Verdict, names ...string) api.Status {
		s.Groups = slices.Clone(s.Groups)
		for _, name := range names {
			s.Groups = append(s.Groups, api.Group{Name: name, Protection: "fence", Verdict: v})
		}
		return s
	}
	own := func(p api.Problem, group string) api.Problem {
		p.Group, p.ReportedBy = group, "db1"
		return p
	}
	ready := api.Verdict{State: api.StateReady, UpOn: "db1", Successor: "db2"}
	stuck := func(cause api.Problem) api.Verdict {
		return api.Verdict{State: api.StateNoFailover, UpOn: "db1", Cause: cause}
	}
	well := seenFrom(api.Machine{})

	t.Run("groups share a verdict", func(t *testing.T) {
		s := with(with(well, ready, "a", "b", "c"), api.Verdict{State: api.StateDown, Cause: api.Problem{Code: problem.PromoteFailed, What: "the hook fails", Remedy: "mend it"}}, "d")
		s.Problems = []api.Problem{{Code: problem.PromoteFailed, Group: "d", What: "the hook fails"}}
		says(t, Daemon(s, "1", nil), daemon, "ok group a and 2 more: a and 2 more are up on db1; db2 can take over", "problem group d: d is down: the hook fails; mend it")
	})
	t.Run("a node that is off has its own line", func(t *testing.T) {
		off := problem.NewNodeFenced("db2", "")
		s := with(seenFrom(api.Machine{Fenced: true}), stuck(off), "a")
		s.Problems = []api.Problem{
			off, own(problem.NewCannotFence("db1", "db2", "dead"), "a"),
			own(api.Problem{Code: problem.FenceUnverified, Node: "db2", What: "test it"}, ""),
		}
		others := []NodeState{Other{Name: "db2", Contact: NoAnswer}.Judge(s)}
		says(t, Cluster(s, "1", nil, others), daemon, "warning group a: a is up on db1; no failover is possible: see peer db2")
		says(t, Daemon(s, "1", nil)[:2], daemon, "warning group a: a is up on db1; no failover is possible: db2 was fenced or confirmed dead, and has not rejoined; find out...")
	})
	t.Run("a fence path is a problem only where it is needed", func(t *testing.T) {
		broken := problem.NewCannotFence("db2", "db1", "dead")
		broken.ReportedBy = "db2"
		s := with(well, stuck(problem.NewCannotFence("db2", "db1", "")), "a", "b")
		s.Problems = []api.Problem{
			broken, own(problem.NewCannotFence("db1", "db2", "dead"), "a"),
			own(problem.NewCannotFence("db1", "db2", "dead"), "b"),
		}
		says(t, Daemon(s, "1", nil), daemon,
			"warning group a and 1 more: a and 1 more are up on db1; no failover is possible: db2 can't fence db1",
			"problem group a and 1 more: db1 can't fence db2 (dead); repair the fence device of db2, then: solevip fence test db2",
			"warning peer db2: db2 can't fence db1 (dead); repair the fence device of db1, then: solevip fence test db1")
	})
	t.Run("the quorum and a certificate have their own lines", func(t *testing.T) {
		lost := api.Problem{Code: problem.NoQuorum, What: "etcd doesn't answer", Remedy: "start it"}
		ends := api.Problem{Code: problem.CertificateEnding, Device: "ledger.etcd.tls", What: "it ends", Remedy: "renew it"}
		s := with(well, api.Verdict{State: api.StateUnknown, Cause: api.Problem{Code: problem.NoQuorum, Node: "db1"}}, "a")
		s.Quorum, s.Problems = false, []api.Problem{own(lost, ""), own(ends, "")}
		s.Certificates = []api.Certificate{{Section: ends.Device, Warning: ends.String(), Problem: ends}}
		says(t, Daemon(s, "1", nil), "problem daemon: has no quorum: no failover is possible, and a holder keeps its groups only in failsafe mode, while all other members respond; etcd doesn't answer; start it...")
		if got := Certificates(s.Certificates); got[0].Code != ends.Code || got[0].Remedy != ends.Remedy {
			t.Errorf("got %+v", got)
		}
	})
	t.Run("a finding has the code and the command", func(t *testing.T) {
		s := well
		s.Problems = []api.Problem{
			own(api.Problem{Code: problem.OtherFile, Node: "db2", What: "one; two", Remedy: "then", Command: "solevip reload", RunOn: "db2"}, ""),
			own(api.Problem{Code: problem.FileDoubtful, What: "of the file"}, ""),
		}
		s.Leader = "db1"
		want := Finding{Level: Warning, About: "daemon", What: "one; two", Remedy: "then: solevip reload", Code: problem.OtherFile, Node: "db2", Command: "solevip reload", RunOn: "db2"}
		if got := Daemon(s, "1", []string{"of the file"}); len(got) != 2 || got[1] != want {
			t.Errorf("got %+v", got)
		}
	})
}

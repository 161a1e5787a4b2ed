package db_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/lab"
)

// healthyState is what all nodes report between two steps.
type healthyState struct {
	primary, standby string
	third            string // the arbiter, or a further replica
	leader           string // of Raft
	epoch            uint64
	evidence         string // why the previous primary is harmless
}

func (h healthyState) node(role soakTarget) string {
	return map[soakTarget]string{thePrimary: h.primary, theStandby: h.standby, theReplica: h.third, theArbiter: h.third}[role]
}

// eventually repeats a check until it passes, and fails the test with its last error.
func (b *bed) eventually(what string, check func() error) {
	b.t.Helper()
	var last error
	err := b.awaited(what, func() bool {
		if last = check(); last != nil {
			time.Sleep(250 * time.Millisecond)
		}
		return last == nil
	})
	b.must(errors.Join(err, last))
}

// awaitHealthy waits until all nodes have reported the same healthy state for a ttl, which is how
// long a status may be out of date. Then that state must be true.
func (s *soak) awaitHealthy() (state healthyState) {
	s.t.Helper()
	since := now()
	s.eventually("the cluster is healthy", func() error {
		reported, err := s.reportedByAll()
		if err != nil || reported != state {
			state, since = reported, now()
		}
		switch {
		case err != nil:
			s.rebuildAfterLostDDL()
		case time.Since(since) < ttl:
			err = fmt.Errorf("the state keeps changing; now it is %+v", state)
		}
		return err
	})
	s.checkStatusIsTrue(state)
	s.deleteKeptFiles()
	return state
}

func (b *bed) reportedByAll() (agreed healthyState, err error) {
	for i, node := range b.clusterNodes() {
		state, err := b.reportedBy(node)
		if err != nil {
			return agreed, fmt.Errorf("status on %s: %w", node, err)
		}
		if i > 0 && state != agreed {
			return agreed, fmt.Errorf("%s reports %+v, and another node %+v", node, state, agreed)
		}
		agreed = state
	}
	return agreed, nil
}

// reportedBy returns an error if a node reports any problem, other than files that solevip has kept.
func (b *bed) reportedBy(node string) (none healthyState, err error) {
	status, err := b.Status(b.t.Context(), node)
	if err != nil {
		return none, err
	}
	g := lab.GroupOf(status)
	if g.Verdict.State != api.StateReady {
		return none, fmt.Errorf("%s: %v", g.Verdict.State, g.Verdict.Cause)
	}
	for _, p := range status.Problems {
		if p.Code != problem.WritesKept {
			return none, fmt.Errorf("%s: %v", p.Code, p)
		}
	}
	for _, n := range g.Database.Nodes {
		if n.Node != g.Verdict.UpOn && n.State != api.DatabaseStreaming {
			return none, fmt.Errorf("%s is %s", n.Node, n.State)
		}
	}
	third := "arb"
	if b.Third {
		third = g.Database.Spare
	}
	if third == "" {
		return none, errors.New("the third member can't replace the standby")
	}
	return healthyState{g.Verdict.UpOn, g.Verdict.Successor, third, status.Leader, g.Epoch, g.Evidence}, nil
}

// checkStatusIsTrue asks the servers, the kernels and the clients.
func (s *soak) checkStatusIsTrue(state healthyState) {
	for _, node := range s.servers {
		hasVIP, err := s.HasVIP(node)
		s.must(err)
		writable := s.say(node, closed) == "0"
		if is := node == state.primary; hasVIP != is || writable != is {
			s.t.Fatalf("the status says %+v, but on %s: VIP %v, writable %v", state, node, hasVIP, writable)
		}
	}
	if !s.isSynchronous(state) {
		s.t.Fatalf("the status says %+v, but commits don't wait for that standby", state)
	}
	s.takenBy(state.primary)
}

func (b *bed) isSynchronous(state healthyState) bool {
	isOn := func(node, schema, side string) bool {
		return b.mustDo(node, "SELECT variable_value FROM "+schema+".global_status WHERE variable_name = 'Rpl_semi_sync_"+side+"_status'") == "ON"
	}
	switch b.engine.(type) {
	case mariaDB:
		return isOn(state.primary, "information_schema", "master") && isOn(state.standby, "information_schema", "slave")
	case mySQL:
		return isOn(state.primary, "performance_schema", "source") && isOn(state.standby, "performance_schema", "replica")
	}
	standby, _ := lab.NodeNamed(state.standby)
	return standby.Addr.String() == b.mustDo(state.primary,
		"SELECT coalesce(string_agg(DISTINCT host(client_addr), ' '), '') FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum')")
}

// awaitNoticed waits until no other node reports a healthy cluster that counts on a lost one.
func (s *soak) awaitNoticed(lost string) {
	s.t.Helper()
	for _, node := range slices.DeleteFunc(s.clusterNodes(), func(n string) bool { return n == lost }) {
		s.eventually(node+" no longer counts on "+lost, func() error {
			status, err := s.daemons[node].Status(s.t.Context())
			g := lab.GroupOf(status)
			if g.Verdict.State == api.StateReady && (lost == "arb" || lost == g.Verdict.Successor || lost == g.Database.Spare && len(status.Problems) == 0) {
				return errors.New(g.Headline())
			}
			return err
		})
	}
}

// rebuildAfterLostDDL is the only help that a cluster gets. The manual asks for it: solevip can't
// take an unacknowledged schema change out of a former MariaDB or MySQL primary.
func (s *soak) rebuildAfterLostDDL() {
	if job := s.step.during; job == nil || !job.ddl || s.step.outcome < mayFailOver || s.isPostgreSQL() {
		return
	}
	former := s.before.primary
	diverged := func(n api.DatabaseNode) bool { return n.Node == former && n.State == api.DatabaseDiverged }
	if slices.ContainsFunc(s.databaseStatus(former).Nodes, diverged) {
		s.rebuild(former)
		s.rebuilds++
		s.remark(former + " needed a rebuild")
	}
}

// deleteKeptFiles does an operator's chore. Each rebuild keeps a whole copy of the data.
func (b *bed) deleteKeptFiles() {
	for _, node := range b.servers {
		kept, _ := filepath.Glob(b.file(node, "data-extra-*")) // the pattern is valid
		for _, path := range kept {
			b.must(os.RemoveAll(path))
		}
	}
}

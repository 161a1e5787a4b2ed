package db_test

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// checkRows looks for every row since the soak began. Only a replica gets time to replay.
func (s *soak) checkRows(primary string) {
	s.mu.Lock()
	acks, read := slices.Clone(s.acks), maps.Clone(s.read)
	s.mu.Unlock()
	check := func(node string) error {
		if n := s.mustDo(node, fmt.Sprint("SELECT count(*) FROM shop.bulk WHERE step >= ", s.loaded)); n != strconv.Itoa(bulkRows) {
			return fmt.Errorf("%s has %s of the %d rows that step %d loaded", node, n, bulkRows, s.loaded)
		}
		return s.rows(node).check(node, acks, read)
	}
	s.must(check(primary))
	for _, node := range s.servers {
		if node != primary {
			s.eventually(node+" has every row", func() error { return check(node) })
		}
	}
	s.checkedRows = len(acks)
}

func (r rows) check(node string, acks []ack, read map[int64]time.Time) error {
	if lost, gone, twice := len(r.lost(acks)), len(r.vanished(read)), len(r.twice()); lost+gone+twice > 0 {
		return fmt.Errorf("%s lacks %d acknowledged rows and %d that were read, and has %d twice", node, lost, gone, twice)
	}
	return nil
}

// checkOnePrimary judges this step together with the one before, and then forgets the earlier one.
func (b *bed) checkOnePrimary() {
	b.mu.Lock()
	sights := slices.Clone(b.sights)
	b.sights = slices.DeleteFunc(b.sights, func(seen sight) bool { return seen.from.Before(b.from) })
	b.mu.Unlock()
	if both := b.protection.twoPrimaries(sights); both > 0 {
		b.t.Fatalf("two servers took writes for %v", both)
	}
	if both := b.judge.Report(b.from, now()).TwoHolders; both > 0 {
		b.t.Fatalf("two nodes answered for the VIP for %v", both)
	}
}

// checkOutcome fails a step that had more consequences than its action allows.
func (s *soak) checkOutcome(after healthyState) {
	events, err := s.Events()
	s.must(err)
	fenced := false
	for _, e := range events {
		if e.At.After(s.from) && strings.HasSuffix(e.Text, "by its BMC") {
			fenced = true
			s.fences++
			s.remark(e.Node + " fenced")
		}
	}
	if after.primary != s.before.primary {
		s.moves++
		s.remark(s.before.primary + " -> " + after.primary)
	}
	if !s.step.outcome.allows(s.before, after, fenced) {
		s.t.Fatalf("this step must not lead from %+v to %+v, with a power-off: %v", s.before, after, fenced)
	}
}

func (o soakOutcome) allows(before, after healthyState, fenced bool) bool {
	switch {
	case fenced:
		return o == mayFence
	case o == nothingMoves:
		return after.epoch == before.epoch
	case o == handsOver:
		return after.epoch == before.epoch+1 && after.primary != before.primary && after.evidence == "released"
	}
	return true
}

func TestJudgeOnTheRowsOfASoak(t *testing.T) {
	acks, read := []ack{{id: 1}, {id: 2}}, map[int64]time.Time{3: at(0)}
	if err := (rows{1: 1, 2: 1, 3: 1, 4: 1}).check("db1", acks, read); err != nil {
		t.Errorf("with all rows, and one that got no answer: %v", err)
	}
	for name, have := range map[string]rows{"lost": {1: 1, 3: 1}, "read and gone": {1: 1, 2: 1}, "there twice": {1: 1, 2: 2, 3: 1}} {
		if have.check("db1", acks, read) == nil {
			t.Errorf("a row is %s, and the check passes", name)
		}
	}
}

func TestJudgeOnRoutineWork(t *testing.T) {
	before := healthyState{primary: "db1", epoch: 1}
	for _, a := range soakActions() {
		if a.fault {
			continue
		}
		if a.outcome.allows(before, before, true) {
			t.Errorf("%s may cut a node's power", a.name)
		}
		for _, after := range []healthyState{{primary: "db2", epoch: 2, evidence: "power-off-verified"}, {primary: "db1", epoch: 3, evidence: "released"}} {
			if a.outcome.allows(before, after, false) {
				t.Errorf("%s may lead to %+v", a.name, after)
			}
		}
	}
}

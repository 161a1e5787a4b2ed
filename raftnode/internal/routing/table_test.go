package routing

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAFollowerSleepsUntilItLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, begun := &Table{}, time.Now()
		time.AfterFunc(time.Second, func() { l.FromRaft("b", 1) })
		time.AfterFunc(time.Minute, func() { l.FromRaft("a", 2) })
		if waited := l.AwaitLeader(t.Context(), "a"); !waited || time.Since(begun) != time.Minute {
			t.Errorf("it leads after a minute, and wakes after %v", time.Since(begun))
		}
		if l.AwaitLeader(t.Context(), "a") {
			t.Error("a leader waits")
		}
	})
}

func TestWhichRouteIsChosen(t *testing.T) {
	var table Table
	b, c, relayed := Route{Leader: "b"}, Route{Leader: "c"}, Route{Leader: "b", Via: "c"}
	for _, step := range []struct {
		name string
		do   func()
		want Route
	}{
		{"Raft names a leader", func() { table.FromRaft("b", 2) }, b},
		{"a former leader is ignored", func() { table.Found(c, 1) }, b},
		{"Raft's leader is never forgotten", func() { table.Forget(b) }, b},
		{"a relay to it is used", func() { table.Found(relayed, 2) }, relayed},
		{"a second relay is not", func() { table.Found(Route{"b", "d"}, 2) }, relayed},
		{"a direct answer ends the relay", func() { table.Found(b, 2) }, b},
		{"a newer term overrules Raft", func() { table.Found(c, 3) }, c},
		{"until that route fails", func() { table.Forget(c) }, b},
		{"Raft loses its leader", func() { table.FromRaft("", 3) }, Route{}},
	} {
		before, valid := table.Route()
		step.do()
		got, _ := table.Route()
		if got != step.want || (valid.Err() == nil) != (got == before) || table.Searching() != (got == Route{}) {
			t.Fatalf("%s: %+v, searching %v, the former route: %v", step.name, got, table.Searching(), valid.Err())
		}
	}
}

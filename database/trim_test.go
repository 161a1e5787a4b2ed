package database

import (
	"context"
	"testing"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
)

type trimming struct{ *server }

func (s trimming) Trim(_ context.Context, fork string) error {
	s.add("server: trim to %s", fork)
	return nil
}

func TestOnlyWhatWasNeverAcknowledgedIsTrimmed(t *testing.T) {
	for name, row := range map[string]struct {
		data  arbiter.Data
		first string
	}{
		"its standby took over":     {arbiter.Data{Primary: "db2", Former: "db1", Clean: true}, "trim to 7"},
		"somebody accepted a loss":  {arbiter.Data{Primary: "db2", Former: "db1"}, "start as 2"},
		"another node wrote before": {arbiter.Data{Primary: "db2", Former: "db3", Clean: true}, "start as 2"},
		"it is the primary":         {arbiter.Data{Primary: "db1", Former: "db2", Clean: true}, "start as 1"},
	} {
		s := trimming{&server{tape: &tape{}}}
		k := NewKeeper(Options{Server: s})
		row.data.Position = "7"
		k.Tell(dbstate.GroupState{Self: "db1", Data: row.data})
		err := k.start(t.Context())
		if got := s.take(); err != nil || got[0] != "server: "+row.first {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}

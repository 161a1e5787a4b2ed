package drift

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database"
)

func TestProblems(t *testing.T) {
	type set = database.Setting
	for _, c := range []struct {
		name        string
		here, there set
		want        []string
	}{
		{"equal values", set{Name: "a", Value: "1"}, set{Name: "a", Value: "1"}, nil},
		{"unknown on one side", set{Name: "a", Value: "1"}, set{Name: "b", Value: "2"}, nil},
		{"both values are named", set{Name: "a"}, set{Name: "a", Value: "2"}, []string{"a is empty on db2, and 2 on db1"}},
		{"only a restart is missing", set{Name: "a", Value: "1", Pending: true, Next: "2"}, set{Name: "a", Value: "2"},
			[]string{"restart pending on db2: a is 1, and is configured as 2"}},
		{"a local setting is pending on the peer", set{Name: "a", Value: "1"}, set{Name: "a", Value: "2", Pending: true, Next: "3", Local: true},
			[]string{"restart pending on db1: a is 2, and is configured as 3"}},
		{"comments don't count", set{Name: "f", Rules: []string{"x"}, File: "x # y"}, set{Name: "f", Rules: []string{"x"}, File: "x"}, nil},
		{"rules are named", set{Name: "f", Rules: []string{"x", "y"}}, set{Name: "f", Rules: []string{"x", "z"}},
			[]string{`f differs: only db1 has "z"; only db2 has "y"`}},
		{"passwords count, and aren't shown", set{Name: "f", Rules: []string{"x"}, Secrets: []string{"a"}}, set{Name: "f", Rules: []string{"x"}, Secrets: []string{"b"}},
			[]string{"f has different passwords on db2 than on db1"}},
		{"the order of rules counts", set{Name: "f", Rules: []string{"x", "y"}}, set{Name: "f", Rules: []string{"y", "x"}},
			[]string{"f has its rules in a different order on db2 than on db1"}},
	} {
		var got []string
		for _, p := range Problems("orders", Server{"db2", []set{c.here}}, []Server{{"db1", []set{c.there}}}) {
			got = append(got, p.Text)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestAWarningOutlastsARestartButNotALongAbsence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Bool
		w := &Watcher{Self: "db1", Peers: []string{"db2"}, Ask: func(ctx context.Context, node string) ([]database.Setting, error) {
			if node == "db2" && hangs.Load() {
				<-ctx.Done()
				return nil, errors.New("no answer")
			}
			return []database.Setting{{Name: "a", Value: node}}, nil
		}}
		go w.Run(t.Context())
		synctest.Wait()
		hangs.Store(true)
		time.Sleep(keepFor / 2)
		if got := w.Problems(); len(got) != 1 {
			t.Errorf("soon after the last answer: %v", got)
		}
		time.Sleep(keepFor)
		if got := w.Problems(); len(got) != 0 {
			t.Errorf("long after the last answer: %v", got)
		}
	})
}

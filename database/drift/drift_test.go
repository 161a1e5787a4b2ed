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
	"github.com/solevip/solevip/internal/problem"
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
			[]string{"restart pending on db2: a"}},
		{"a local setting is pending on the peer", set{Name: "a", Value: "1"}, set{Name: "a", Value: "2", Pending: true, Next: "3", Local: true},
			[]string{"restart pending on db1: a"}},
		{"two defaults", set{Name: "a", Value: "1", Default: true}, set{Name: "a", Value: "2", Default: true}, nil},
		{"set on one side", set{Name: "a", Value: "1", Default: true}, set{Name: "a", Value: "2", Explicit: true}, []string{"a is 1 on db2, and 2 on db1"}},
		{"a list without defaults is incomplete", set{Name: "a", Value: "1", Explicit: true}, set{Name: "b"}, nil},
		{"a secret", set{Name: "archive_command"}, set{Name: "archive_command", Value: "hush"}, []string{"archive_command is empty on db2, and (hidden) on db1"}},
		{"an older peer's password", set{Name: "file_key_management_filekey"}, set{Name: "file_key_management_filekey", Value: "hush"},
			[]string{"file_key_management_filekey is empty on db2, and (hidden) on db1"}},
		{"a custom setting", set{Name: "app.pin", Value: "1", Explicit: true}, set{Name: "b", Default: true}, []string{"app.pin is (hidden) on db2, and not set on db1"}},
		{"comments don't count", set{Name: "f", Rules: []string{"x"}, File: "x # y"}, set{Name: "f", Rules: []string{"x"}, File: "x"}, nil},
		{"rules are named", set{Name: "f", Rules: []string{"x", "y"}}, set{Name: "f", Rules: []string{"x", "z"}},
			[]string{`f differs: only db1 has "z"; only db2 has "y"`}},
		{"passwords count, and aren't shown", set{Name: "f", Rules: []string{"x"}, Secrets: []string{"a"}}, set{Name: "f", Rules: []string{"x"}, Secrets: []string{"b"}},
			[]string{"f has different passwords on db2 than on db1"}},
		{"the order of rules counts", set{Name: "f", Rules: []string{"x", "y"}}, set{Name: "f", Rules: []string{"y", "x"}},
			[]string{"f has its rules in a different order on db2 than on db1"}},
	} {
		var got []string
		here, there := Server{"db2", []set{c.here, {Name: "z", Default: true}}}, Server{"db1", []set{c.there}}
		for _, p := range Problems("orders", here, []Server{there}) {
			if p.Warns || p.Breaks {
				t.Errorf("%s: %+v is more than a note", c.name, p)
			}
			if p.Text == "settings differ between db2 and db1: "+c.here.Name { // only db init has the details
				p.Text = Compare(here, there)[0].String()
			} else if p.Code == problem.SettingsDiffer {
				t.Errorf("%s: the status says %q", c.name, p.Text)
			}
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

package database

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
)

func (*seeder) Describe(context.Context) (any, error) { return nil, nil }

// Restore takes a minute. The backup has the row that the server has then.
func (p *seeder) Restore(ctx context.Context, b Backup) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(time.Minute):
	}
	p.set(func() { p.state = dbstate.State{Up: true, RunID: "restored", Copy: "backup"} })
	if err := b.Identify(ctx); err != nil {
		return err
	}
	return b.CatchUp(ctx)
}

func (p *seeder) MarkGap(_ context.Context, name string) error {
	p.set(func() { p.gaps = append(p.gaps, name) })
	return nil
}

func TestABackupIsTrustedOnlyOnceItHasCaughtUp(t *testing.T) {
	catchesUp := func(b *cluster) { b.seeder.set(func() { b.seeder.row.Number = 50 }) }
	record := func(change func(*arbiter.Data)) func(*cluster) {
		return func(b *cluster) {
			b.mu.Lock()
			g := b.record.Groups["orders"]
			change(&g.Data)
			b.record.Groups = map[string]arbiter.Group{"orders": g}
			b.mu.Unlock()
			b.tell()
			catchesUp(b)
		}
	}
	for name, row := range map[string]struct {
		data   string
		follow error
		later  func(*cluster) // ten minutes after the command began
		err    string
	}{
		"it catches up":                 {"D", nil, catchesUp, ""},
		"it never does":                 {"D", nil, func(*cluster) {}, "no progress"},
		"it is of another database":     {"E", nil, catchesUp, "another database"},
		"it has what the primary lacks": {"D", &Errant{}, catchesUp, "abandoned timeline"},
		"the primary refuses it":        {"D", errors.New("refused"), catchesUp, "refused"},
		"the log gets a gap meanwhile":  {"D", nil, record(func(d *arbiter.Data) { d.Distrusts++ }), "refused to register"},
		"another node writes meanwhile": {"D", nil, record(func(d *arbiter.Data) { d.Primary = "db3" }), "no longer the primary"},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newCluster(t, time.Second, dbstate.State{Up: true, RunID: "run1"},
				dbstate.GroupState{Data: arbiter.Data{Primary: "db2", Epoch: 3}})
			b.after(time.Second)
			b.seeder.set(func() {
				b.seeder.row, b.seeder.fails["follow"] = dbstate.Heartbeat{Data: row.data, Number: 20}, row.follow
			})
			defer time.AfterFunc(10*time.Minute+control.CheckEvery/4, func() {
				if b.data().CopyOf("db1") != "c1" || slices.Contains(b.tape.take(), "server: follow db2 standby=true") {
					t.Errorf("%s: it is trusted, or acknowledges, before it has caught up", name)
				}
				row.later(b)
			}).Stop()
			err := b.Restore(t.Context(), RestoreCommand{}, nil)
			if (err == nil) != (row.err == "") || err != nil && !strings.Contains(err.Error(), row.err) {
				t.Errorf("%s: %v, want %q", name, err, row.err)
			}
			if trusted := b.data().CopyOf("db1") == "backup"; trusted != (row.err == "") {
				t.Errorf("%s: trusted is %v", name, trusted)
			}
		})
	}
}

func TestThePrimarysDataRecordEachGapUntilItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, writable, serving)
		marksIn := func(d time.Duration) (names []string) {
			time.Sleep(d)
			b.seeder.set(func() { names, b.seeder.gaps = slices.Compact(b.seeder.gaps), nil })
			return names
		}
		var all []string
		for range 2 {
			if names := marksIn(time.Minute); len(names) > 0 {
				t.Errorf("without a gap: %v", names)
			}
			b.problem(dbstate.Problem{Text: "its log is off", Breaks: true, Gap: true})
			during := marksIn(time.Minute)
			b.problem()
			if after := marksIn(time.Minute); len(during) != 1 || !slices.Equal(after, during) {
				t.Errorf("during the gap %v, after it %v", during, after)
			}
			all = append(all, during...)
		}
		if len(slices.Compact(all)) != 2 {
			t.Errorf("two gaps have the names %v", all)
		}
	})
}

package dbinit

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database"
)

// diary notes what steps did, in order.
type diary struct{ did []string }

// step takes some time, unless it is cancelled, and then ends with an error or nil.
func (d *diary) step(name string, takes time.Duration, result error) database.Step {
	return database.Step{
		Text: name,
		Do: func(ctx context.Context) error {
			select {
			case <-time.After(takes):
				d.did = append(d.did, name)
				return result
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		},
		Undo: func(ctx context.Context) error {
			d.did = append(d.did, "undo "+name)
			return ctx.Err()
		},
	}
}

func with(s database.Step, change func(*database.Step)) database.Step {
	change(&s)
	return s
}

func TestRun(t *testing.T) {
	const forever = 1000 * time.Hour
	broken := errors.New("broken")
	restart := func(s *database.Step) { s.Whole, s.Settles, s.Within = true, true, 10*time.Minute }
	growsFor := func(span time.Duration) func(*database.Step) {
		return func(s *database.Step) {
			began := time.Now()
			s.Progress = func() (uint64, string) { return uint64(min(time.Since(began), span)), "some received" }
		}
	}
	for name, row := range map[string]struct {
		steps          func(*diary) []database.Step
		interruptAfter time.Duration
		did, err, talk string
		takes          time.Duration
	}{
		"a slow step has progress lines": {
			steps: func(d *diary) []database.Step { return []database.Step{d.step("a", 12*time.Second, nil)} },
			did:   "a", takes: 12 * time.Second, talk: "  1. running: a\n  1. still running after 5s\n  1. still running after 10s\n",
		},
		"a step that hangs is ended, and taken back": {
			steps: func(d *diary) []database.Step { return []database.Step{d.step("a", 0, nil), d.step("b", forever, nil)} },
			did:   "a, undo b, undo a", err: "step 2: not done within 1m0s", takes: time.Minute,
		},
		"what a restart settled stays": {
			steps: func(d *diary) []database.Step {
				return []database.Step{d.step("a", 0, nil), with(d.step("restart", 0, nil), restart), d.step("c", 0, broken), d.step("d", 0, nil)}
			},
			did: "a, restart, c, undo c", err: "step 3: broken",
		},
		"an interrupt waits for a restart": {
			steps: func(d *diary) []database.Step {
				return []database.Step{with(d.step("restart", 3*time.Minute, nil), restart), d.step("b", 0, nil)}
			},
			interruptAfter: time.Second, did: "restart", err: "before step 2", talk: "finishing this step first", takes: 3 * time.Minute,
		},
		"an interrupt lets a short step end, and takes it back": {
			steps: func(d *diary) []database.Step {
				return []database.Step{d.step("a", 2*time.Second, nil), d.step("b", 0, nil)}
			},
			interruptAfter: time.Second, did: "a, undo a", err: "before step 2", takes: 2 * time.Second,
		},
		"an interrupt ends a step that hangs": {
			steps:          func(d *diary) []database.Step { return []database.Step{d.step("a", forever, nil)} },
			interruptAfter: time.Second, did: "undo a", err: "step 1", takes: time.Second + grace,
		},
		"a copy that grows has no limit": {
			steps: func(d *diary) []database.Step {
				return []database.Step{with(d.step("copy", time.Hour, nil), growsFor(forever))}
			},
			did: "copy", talk: "after 30m0s: some received", takes: time.Hour,
		},
		"a copy that stands still is ended": {
			steps: func(d *diary) []database.Step {
				return []database.Step{with(d.step("copy", forever, nil), growsFor(10*time.Minute))}
			},
			did: "undo copy", err: "no progress for 1m0s", takes: 11 * time.Minute,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, interrupt := context.WithCancel(t.Context())
				defer interrupt()
				if row.interruptAfter > 0 {
					time.AfterFunc(row.interruptAfter, interrupt)
				}
				var d diary
				var out, talk strings.Builder
				began := time.Now()
				err := Runner{&out, &talk}.Run(ctx, row.steps(&d))
				if (err == nil) != (row.err == "") || err != nil && (!strings.Contains(err.Error(), row.err) || strings.Contains(err.Error(), "rolled back")) {
					t.Errorf("error %v, want %q", err, row.err)
				}
				if did := strings.Join(d.did, ", "); did != row.did || time.Since(began) != row.takes {
					t.Errorf("did %q in %v, want %q in %v", did, time.Since(began), row.did, row.takes)
				}
				if !strings.Contains(talk.String(), row.talk) || err == nil && out.String() != "  1. done\n" {
					t.Errorf("wrote\n%s%s", &talk, &out)
				}
			})
		})
	}
}

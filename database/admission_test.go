package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// recordedAdmission notes each call with its time.
type recordedAdmission struct {
	mu    sync.Mutex
	began time.Time
	calls []string
}

func (a *recordedAdmission) note(call string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.calls = append(a.calls, fmt.Sprint(call, " ", time.Since(a.began)))
}

func (a *recordedAdmission) Suspend(context.Context)              { a.note("suspend") }
func (a *recordedAdmission) Close()                               { a.note("close") }
func (a *recordedAdmission) Resume()                              { a.note("resume") }
func (a *recordedAdmission) Prepare(context.Context, func() bool) { a.note("prepare") }

func TestNewConnectionsWaitOnlyAsLongAsDriversDo(t *testing.T) {
	for name, row := range map[string]struct {
		takes time.Duration
		err   error
		want  []string
	}{
		"some seconds":    {4 * time.Second, nil, []string{"suspend 0s"}},
		"long":            {9 * time.Second, nil, []string{"suspend 0s", "resume 5s", "suspend 9s"}},
		"long, and fails": {9 * time.Second, errors.New("too slow"), []string{"suspend 0s", "resume 5s"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := &recordedAdmission{began: time.Now()}
				err := whileSuspended(t.Context(), a, func() error { time.Sleep(row.takes); return row.err })
				time.Sleep(time.Minute)
				if !errors.Is(err, row.err) || !slices.Equal(a.calls, row.want) {
					t.Errorf("got %q and %v, want %q", a.calls, err, row.want)
				}
			})
		})
	}
}

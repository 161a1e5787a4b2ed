package api_test

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
)

// reloaded is a daemon whose processes begin as a test says, one status each; the last one stays.
type reloaded struct {
	node
	mu   sync.Mutex
	runs []api.Configuration
}

func (r *reloaded) Status(context.Context) (api.Status, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := api.Status{Configuration: r.runs[0]}
	if len(r.runs) > 1 {
		r.runs = r.runs[1:]
	}
	return s, nil
}

func TestReloadIsOverWhenTheNewFileIsInForce(t *testing.T) {
	first, second, third := api.Configuration{Since: "1", InForce: true}, api.Configuration{Since: "2"}, api.Configuration{Since: "3", InForce: true}
	works, back := second, third
	works.InForce, back.Refused = true, []string{"no such address"}
	for name, tt := range map[string]struct {
		runs   []api.Configuration
		answer error
		since  string
		refuse int
	}{
		"it works":                     {[]api.Configuration{first, first, second, second, works}, nil, "2", 0},
		"its process ended too soon":   {[]api.Configuration{first, works}, http.ErrAbortHandler, "2", 0},
		"it did not work, and is back": {[]api.Configuration{first, second, back}, nil, "3", 1},
	} {
		t.Run(name, func(t *testing.T) {
			n := &reloaded{runs: tt.runs}
			n.reloads = func() (api.Configuration, error) {
				if tt.answer != nil {
					panic(tt.answer)
				}
				return first, nil
			}
			now, err := api.NewClient(serve(t, api.Handler(n))).Reload(t.Context())
			if err != nil || now.Since != tt.since || len(now.Refused) != tt.refuse {
				t.Errorf("%+v, %v", now, err)
			}
		})
	}
}

// The daemon reloads by itself after a new password, just when its advice has an operator do the same.
func TestAnOvertakenReloadIsRepeated(t *testing.T) {
	n := &reloaded{}
	for _, since := range []string{"1", "2", "2", "3"} {
		n.runs = append(n.runs, api.Configuration{Since: since, InForce: true})
	}
	var requests atomic.Int32
	n.reloads = func() (api.Configuration, error) {
		if requests.Add(1) == 1 {
			return api.Configuration{}, &api.Error{What: "another reload is in progress", Overtaken: true}
		}
		return api.Configuration{}, nil
	}
	now, err := api.NewClient(serve(t, api.Handler(n))).Reload(t.Context())
	if err != nil || now.Since != "3" || requests.Load() != 2 {
		t.Errorf("after %d requests: %+v, %v", requests.Load(), now, err)
	}
}

func TestAReloadWaitsForADaemonThatIsBetweenItsProcesses(t *testing.T) {
	n := &reloaded{runs: []api.Configuration{{Since: "1", InForce: true}, {Since: "2", InForce: true}}}
	n.reloads = func() (api.Configuration, error) { return api.Configuration{}, nil }
	runDir, socket := t.TempDir(), api.Socket(serve(t, api.Handler(n)))
	time.AfterFunc(50*time.Millisecond, func() { _ = os.Symlink(socket, api.Socket(runDir)) })
	if now, err := api.NewClient(runDir).Reload(t.Context()); err != nil || now.Since != "2" {
		t.Errorf("%+v, %v", now, err)
	}
}

func TestReloadThatDoesNotBegin(t *testing.T) {
	n := &reloaded{runs: []api.Configuration{{Since: "1", InForce: true}}}
	c := api.NewClient(serve(t, api.Handler(n)))
	n.reloads = func() (api.Configuration, error) { return api.Configuration{Refused: []string{"one", "two"}}, nil }
	if now, err := c.Reload(t.Context()); err != nil || len(now.Refused) != 2 {
		t.Errorf("mistakes: %+v, %v", now, err)
	}
	n.reloads = func() (api.Configuration, error) { return api.Configuration{}, &api.Error{What: "a hook runs"} }
	if _, err := c.Reload(t.Context()); err == nil || !strings.Contains(err.Error(), "a hook runs") {
		t.Errorf("busy: %v", err)
	}
}

// TestWatchGoesOnAfterAReload: the stream ends with the process, and goes on with the next.
func TestWatchGoesOnAfterAReload(t *testing.T) {
	n := &reloaded{runs: []api.Configuration{{Since: "2", InForce: true}}}
	n.stream = []api.Status{{Configuration: api.Configuration{Since: "1"}}}
	n.ends = make(chan struct{})
	close(n.ends)
	enough, seen := errors.New("enough"), 0
	err := api.NewClient(serve(t, api.Handler(n))).Watch(t.Context(), func(api.Status) error {
		if seen++; seen == 2 {
			return enough
		}
		return nil
	})
	if !errors.Is(err, enough) {
		t.Errorf("%d seen, %v", seen, err)
	}
}

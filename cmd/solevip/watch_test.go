package main

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/solevip/solevip/api"
)

// passing is a node whose daemon ends after each status that it sends to a watcher. runs has one
// status for each run of the daemon.
func passing(t *testing.T, runs ...api.Status) (runDir string) {
	runDir = t.TempDir()
	l, err := net.Listen("unix", api.Socket(runDir))
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		_ = json.NewEncoder(w).Encode(runs[0]) // the watcher may have gone
		if r.URL.Path == "/v1/watch" && len(runs) > 1 {
			runs = runs[1:]
		}
	})}
	go func() { _ = s.Serve(l) }() // until it is closed
	t.Cleanup(func() { s.Close() })
	return runDir
}

// until is a writer that ends something once a text was written.
type until struct {
	strings.Builder
	text string
	end  func()
}

func (u *until) Write(b []byte) (int, error) {
	n, err := u.Builder.Write(b)
	if strings.Contains(u.String(), u.text) {
		u.end()
	}
	return n, err
}

func TestWatchGoesOnWithTheNextDaemon(t *testing.T) {
	group := func(role, reason string, held bool) []api.Group {
		return []api.Group{{Name: "mysql", Protection: "fence", Role: role, Holder: "db1", Held: held, Epoch: 7, Reason: reason}}
	}
	claiming := api.Status{Node: "db1", Quorum: true, Leader: "arb", Groups: group("claiming", "promoting", false), Fences: []api.Fence{
		{Target: "db2", By: "db1", Group: "mysql", Epoch: 7, Method: "ipmi", Outcome: "off", Evidence: "power-off-verified", At: "2"},
		{Target: "db1", By: "db2", Group: "mysql", Epoch: 6, At: "1"},
	}}
	old := api.Change{At: "1", Groups: []string{"mysql"}, Count: 1, To: "db2", Why: "first start"}
	claiming.History = []api.Change{old}
	holding := claiming
	holding.History = []api.Change{{At: "3", Groups: old.Groups, Count: 1, From: "db2", To: "db1", Why: "db2 stopped responding", DownMS: 4000}, old}
	holding.Groups = group("holder", "holding", true)
	claiming.Groups[0].Verdict = api.Verdict{State: api.StateDown, Passing: true, Cause: api.Problem{What: "db1 has claimed it", Remedy: "wait"}}
	holding.Groups[0].Verdict = api.Verdict{State: api.StateReady, UpOn: "db1", Successor: "db2"}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	root, out, talk := newRoot(), &until{text: "holding", end: cancel}, &strings.Builder{}
	root.SetArgs([]string{"watch", "--run-dir", passing(t, claiming, holding)})
	root.SetOut(out)
	root.SetErr(talk)
	if err := root.ExecuteContext(ctx); err != nil {
		t.Fatal(err)
	}
	var lines []string
	for line := range strings.Lines(out.String()) {
		_, text, _ := strings.Cut(strings.TrimSpace(line), "  ") // after the time
		lines = append(lines, text)
	}
	want := []string{
		"quorum, Raft leader arb",
		"✕ mysql is down: db1 has claimed it",
		"mysql: lease holder db1 (VIP not confirmed up), epoch 7; state of db1: claiming (promoting)",
		"db1 fenced db2 for group mysql: db2 is confirmed powered off (ipmi)",
		"db2 is fencing db1 for group mysql",
		"✓ mysql is up on db1; db2 can take over",
		"mysql: lease holder db1, epoch 7; state of db1: holder (holding)",
		"mysql moved from db2 to db1, down for 4.0 s: db2 stopped responding",
	}
	if got := strings.Join(lines, "\n"); got != strings.Join(want, "\n") {
		t.Errorf("got:\n%s", got)
	}
	if said := talk.String(); !strings.Contains(said, "no solevip daemon answers any more") || !strings.HasSuffix(said, "the daemon is responding again\n") {
		t.Errorf("said %q", said)
	}
}

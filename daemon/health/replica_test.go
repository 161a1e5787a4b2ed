package health

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// The real Patroni is in test/recipes.
func TestOnlyAPromotableMemberOfPatroniIsAReplica(t *testing.T) {
	const running = `{"state": "running", "role": "replica", "patroni": {"version": "3.0.2", "scope": "shop"}`
	for _, row := range []struct{ page, body, want string }{
		{"/primary", running + `}`, "healthy replica"},
		{"", running + `}`, "healthy replica"},
		{"/leader", running + `, "tags": {"nofailover": false, "failover_priority": 2, "rack": [1]}}`, "healthy replica"},
		{"/replica?lag=1MB", running + `}`, "HTTP status 503"},
		{"/primary", `{"state": "running", "role": "replica"}`, "HTTP status 503"},
		{"/replica?lag=1MB", running + `, "role": "master"}`, "healthy primary"},
		{"/sync", running + `, "role": "primary", "pause": true}`, "healthy primary"},
		{"/replica", running + `, "role": "primary", "state": "stopped"}`, "HTTP status 503"},
		{"/replica", running + `, "role": "primary", "cluster_unlocked": true}`, "HTTP status 503"},
		{"/primary", "<html>", "HTTP status 503"},
		{"/primary", running + `, "state": "stopped"}`, `is "stopped"`},
		{"/primary", running + `, "role": "master"}`, "not Patroni's primary"},
		{"/primary", running + `, "pause": true}`, "paused"},
		{"/primary", running + `, "tags": {"nofailover": true}}`, "nofailover"},
		{"/primary", running + `, "tags": {"failover_priority": 0}}`, "failover_priority"},
		{"/primary", running + `, "watchdog_failed": true}`, "watchdog"},
		{"/primary", running + `, "cluster_unlocked": true}`, "no leader"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusServiceUnavailable)
			io.WriteString(w, row.body)
		}))
		err := HTTP{URL: server.URL + row.page}.Probe(t.Context())
		server.Close()
		if err == nil || !strings.Contains(err.Error(), row.want) {
			t.Errorf("%s with %s: got %v, want %q", row.page, row.body, err, row.want)
		}
	}
}

func TestAScriptReportsAReplicaOnlyIfItFollowsAManager(t *testing.T) {
	want(t, Script{Path: "/bin/sh", Args: []string{"-c", "exit 10"}, Follows: "Sentinel"}, "healthy replica; Sentinel")
	want(t, Script{Path: "/bin/sh", Args: []string{"-c", "exit 1"}, Follows: "Sentinel"}, "exit status 1")
	want(t, Script{Path: "/bin/sh", Args: []string{"-c", "exit 10"}}, "exit status 10")
}

func TestAReplicaFallsLikeAGoodCheck(t *testing.T) {
	results := map[rune]error{'g': nil, 'r': replica{"Patroni"}, 'b': errors.New("connection refused")}
	for answers, want := range map[string]string{"rbrbbr": "rrrrbr", "rggrr": "rrggr", "grb": "ggb", "rgbgb": "rrrrr", "rggbb": "rrggb"} {
		tracker, got := NewTracker(Options{Rise: 2, Fall: 2}), ""
		for _, a := range answers {
			s, _ := tracker.Answer(1, results[a])
			if s.Manager != "" && s.Fault() && s.Why == results['r'].Error() {
				got += "r"
			} else if s.Manager == "" {
				got += s.State.String()[:1]
			}
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", answers, got, want)
		}
	}
}

func TestAReplicaHidesNoOtherFault(t *testing.T) {
	standby, link := CheckState{Name: "primary", State: Bad, Manager: "Patroni"}, CheckState{Name: "link", State: Bad, Why: "down"}
	if got := Sum([]CheckState{standby}); got.Manager != "Patroni" || got.Fault == "" {
		t.Errorf("a replica: %+v", got)
	}
	for _, all := range [][]CheckState{{standby, link}, {link, standby}} {
		if got := Sum(all); got.Manager != "" || got.Fault != "check link: down" {
			t.Errorf("%+v: %+v", all, got)
		}
	}
}

func TestOnlyTheLastAnswerShowsAPrimary(t *testing.T) {
	tracker, primary := NewTracker(Options{Rise: 1, Fall: 1}), wrongRole(errors.New("read_only is false"), true)
	for i, err := range []error{primary, errors.New("connection refused"), primary, nil} {
		if s, _ := tracker.Answer(1, err); s.Primary != (i%2 == 0) || s.IsReplica() {
			t.Errorf("after %v: %+v", err, s)
		}
	}
}

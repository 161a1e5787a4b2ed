package page

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/api"
)

// node answers with a status, or an error, and counts.
type node struct {
	status api.Status
	err    error
	hangs  bool
	asked  int
}

func (n *node) Status(ctx context.Context) (api.Status, error) {
	n.asked++
	if n.hangs {
		<-ctx.Done()
		return api.Status{}, context.Cause(ctx)
	}
	return n.status, n.err
}

func ask(t *testing.T, h http.Handler, method, path string) *httptest.ResponseRecorder {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, path, nil))
	return w
}

func TestStatusArrivesWhole(t *testing.T) {
	srv := httptest.NewServer(Handler("db2", &node{status: crashed()}))
	defer srv.Close()
	resp, err := srv.Client().Get(srv.URL + "/v1/status")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var got api.Status
	if err := json.NewDecoder(resp.Body).Decode(&got); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(crashed(), got); diff != "" || resp.StatusCode != http.StatusOK {
		t.Errorf("%s: %s", resp.Status, diff)
	}
}

// TestThePageRunsItsOwnScriptAlone holds the policy against what the page has in it.
func TestThePageRunsItsOwnScriptAlone(t *testing.T) {
	w := ask(t, Handler("db2", &node{status: orders()}), http.MethodGet, "/")
	allowed := w.Header().Get("Content-Security-Policy")
	for _, part := range []string{"style", "script"} {
		found := regexp.MustCompile(`(?s)<`+part+`>(.*?)</`+part+`>`).FindAllStringSubmatch(w.Body.String(), -1)
		if len(found) != 1 || !strings.Contains(allowed, part+"-src '"+hash(found[0][1])+"'") {
			t.Errorf("%d times %s; allowed is %s", len(found), part, allowed)
		}
	}
	if found := regexp.MustCompile(`(?i)https?://|\son[a-z]+=|\sstyle=|<form|<button|<input`).FindAllString(w.Body.String(), -1); found != nil {
		t.Errorf("the page has %q", found)
	}
}

func TestBalancersFindTheHolder(t *testing.T) {
	s := orders()
	s.Groups = []api.Group{
		{Name: "held", Role: "holder", Holder: "db2", Up: true},
		{Name: "restarting", Role: "holder", Holder: "db2", Up: true, ReasonCode: "up-but-service-down"},
		{Name: "hung", Role: "holder", Holder: "db2", Up: true, Verdict: api.Verdict{State: api.StateDown}},
		{Name: "promoting", Role: "claiming", Holder: "db2"},
		{Name: "elsewhere", Role: "backup", Holder: "db1"},
	}
	up, down := Handler("db2", &node{status: s}), Handler("db2", &node{err: errors.New("the daemon is stopping")})
	for _, tt := range []struct {
		name, method, group string
		h                   http.Handler
		want                int
	}{
		{"where the addresses are up", "GET", "held", up, 200},
		{"asked as HAProxy does", "OPTIONS", "held", up, 200},
		{"without a body", "HEAD", "held", up, 200},
		{"while a service is down", "GET", "restarting", up, 503},
		{"while the database is down", "GET", "hung", up, 503},
		{"before they are up", "GET", "promoting", up, 503},
		{"where another node holds it", "GET", "elsewhere", up, 503},
		{"a name that is misspelt", "GET", "hled", up, 404},
		{"a daemon that ends", "GET", "held", down, 503},
	} {
		if w := ask(t, tt.h, tt.method, "/holder/"+tt.group); w.Code != tt.want {
			t.Errorf("%s: %d, want %d: %s", tt.name, w.Code, tt.want, w.Body)
		}
	}
}

func TestNothingCanBeDone(t *testing.T) {
	h := Handler("db2", &node{status: orders()})
	for _, path := range []string{"/", "/v1/status", "/holder/mysql", "/v1/switchover", "/v1/fence/off"} {
		if w := ask(t, h, http.MethodPost, path); w.Code != http.StatusMethodNotAllowed && w.Code != http.StatusNotFound {
			t.Errorf("POST %s: %d", path, w.Code)
		}
	}
}

func TestDaemonThatHangsLeavesNoOldTruth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{status: orders()}
		h := Handler("db2", n)
		if w := ask(t, h, http.MethodGet, "/"); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), "mysql is up on db1") {
			t.Fatalf("%d: %s", w.Code, w.Body)
		}
		n.hangs = true
		time.Sleep(fresh)
		began := time.Now()
		w := ask(t, h, http.MethodGet, "/")
		if text := w.Body.String(); w.Code != http.StatusServiceUnavailable || strings.Contains(text, "mysql") || !strings.Contains(text, `class="now"`) {
			t.Errorf("%d: %s", w.Code, text)
		}
		if took := time.Since(began); took > patience {
			t.Errorf("it took %v to say so", took)
		}
		if w := ask(t, h, http.MethodGet, "/v1/status"); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "timed out") {
			t.Errorf("%d: %s", w.Code, w.Body)
		}
	})
}

func TestManyWhoAskCostTheHolderLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{status: orders()}
		h := Handler("db2", n)
		for range 1000 { // in a second
			ask(t, h, http.MethodGet, "/")
			ask(t, h, http.MethodGet, "/holder/mysql")
			time.Sleep(time.Millisecond)
		}
		if n.asked > 10 {
			t.Errorf("the node was asked %d times", n.asked)
		}
	})
}

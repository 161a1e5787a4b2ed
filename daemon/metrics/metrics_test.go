package metrics

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/solevip/solevip/api"
)

var rewrite = flag.Bool("rewrite", false, "rewrite testdata/scrape.txt from what is shown now")

// node answers with a status, or an error.
type node struct {
	status api.Status
	err    error
}

func (n node) Status(context.Context) (api.Status, error) { return n.status, n.err }

// scraped is what a scrape shows of our own metrics, without the help, in order.
func scraped(t *testing.T, n Node, c *Counters) []string {
	t.Helper()
	w := httptest.NewRecorder()
	Handler(Options{Node: n, Cluster: "orders", Version: "1.2", Counters: c, Log: slog.New(slog.DiscardHandler)}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if w.Code != http.StatusOK {
		t.Fatalf("%d: %s", w.Code, w.Body)
	}
	problems, err := promlint.New(bytes.NewReader(w.Body.Bytes())).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
	var out []string
	for line := range strings.Lines(w.Body.String()) {
		if strings.HasPrefix(line, "solevip_") {
			out = append(out, strings.TrimSuffix(line, "\n"))
		}
	}
	return out
}

var whole = api.Status{
	Node: "db1", Cluster: "orders", Quorum: true, Leader: "arb", Warnings: []string{"a", "b"},
	Problems:     []api.Problem{{Code: "node-silent", Node: "arb"}, {Code: "not-proved-off", Node: "db2"}, {Code: "node-silent", Node: "db2"}},
	Maintenance:  &api.Maintenance{LeftMS: 90_000},
	Certificates: []api.Certificate{{Section: "cluster.tls", Ends: "2027-01-01T00:00:00Z"}, {Section: "ledger.etcd.tls"}},
	Nodes: []api.Machine{
		{Name: "db1", Role: "member", RenewalAgeMS: 250, Watchdog: &api.Watchdog{Armed: true, Evidence: true}},
		{Name: "db2", Role: "member", RenewalAgeMS: 9500, Fenced: true, Barred: true, FencePathOK: new(bool), FencePaths: []api.FencePath{
			{Level: 1, Device: "agent fence_apc", OK: true, CheckAgeMS: 31_000},
			{Level: 1, Device: "agent fence_apc", OK: false, CheckAgeMS: 30_000},
		}},
		{Name: "arb", Role: "arbiter", RenewalAgeMS: -1},
	},
	Groups: []api.Group{
		{Name: "mysql", Protection: "fence", Role: "claiming", Holder: "db1", Epoch: 1 << 32, Suspect: "db2", DeadlineMS: 2400,
			Unprotected: []string{"no fence path to db2 works"}, Blocked: "db2 is not proved off",
			Verdict: api.Verdict{State: api.StateDown, Cause: api.Problem{Code: "not-proved-off", Node: "db2"}},
			Services: []api.Service{
				{Kind: "unit", Name: "pool.service", Members: []api.ServiceMember{{Node: "db1", State: api.ServiceRunning, Restarts: 2}, {Node: "db2", State: api.ServiceNodeSilent}}},
				{Kind: "mount", Name: "/srv", Members: []api.ServiceMember{{Node: "db1", State: api.ServiceFailed}, {Node: "db2", State: api.ServiceUnknown}}},
				{Kind: "addresses", Name: "addresses", Members: []api.ServiceMember{{Node: "db1", State: api.ServiceRunning}}},
			},
			Checks: []api.Check{{Name: "disk", State: "bad"}},
			Database: &api.Database{Primary: "db1", Standby: "db2", Nodes: []api.DatabaseNode{
				{Node: "db2", Complete: true, MayTakeOver: true,
					Verification: &api.Verification{EqualAt: "2027-01-08T12:00:00Z"}},
				{Node: "db3", Verification: &api.Verification{Running: true}},
			}, ReplicaProblems: []api.Problem{{Code: "database-not-receiving", Node: "db3"}},
				Server: &api.DatabaseServer{
					Up: true, Writable: true, Waiting: 3, OldestWaitMS: 2000, LagMS: 1500, Errant: "x",
					Problems: []api.DatabaseProblem{{Text: "a", Breaks: true}, {Text: "b"}}}}},
		{Name: "web", Protection: "vrrp", Role: "arbiter"},
	},
	VirtualServers: []api.VirtualServer{{Name: "www", Group: "web", Quorum: true, RealServers: []api.RealServer{
		{Address: "10.0.0.11", State: "up", Weight: 2, ActiveConnections: 3, InactiveConnections: 4, Connections: 5, BytesIn: 6, BytesOut: 7,
			Checks: []api.ServerCheck{{Name: "tcp", State: "good"}}},
		{Address: "10.0.0.11", State: "draining"},
	}}},
	Served: []api.Served{{Cluster: "shop", Nodes: []api.ServedNode{{Name: "s1", RenewalAgeMS: 400}, {Name: "s2", RenewalAgeMS: -1}}}},
}

// counted are counters of which each has counted something.
func counted() *Counters {
	c := NewCounters(func() []Adverts {
		return []Adverts{{Interface: "eth0", Sent: 5, Received: 3, Dropped: map[string]uint64{"ttl": 2}}}
	})
	c.Renewal("agreed", 3*time.Millisecond)
	c.Renewal("lost", time.Second) // its time says nothing about the ledger's
	c.ExpectHook("mysql", "promote")
	c.ExpectCheck("mysql", "disk")
	c.Hook("mysql", "promote", "ok", 2*time.Second)
	c.Check("mysql", "disk", nil, 20*time.Millisecond)
	c.Check("mysql", "disk", errors.New("full"), 30*time.Millisecond)
	c.Fence("db2", "ipmi 10.1.0.6", "off", 1500*time.Millisecond)
	return c
}

// TestScrape compares a whole scrape with testdata/scrape.txt.
func TestScrape(t *testing.T) {
	goversion := regexp.MustCompile(`goversion="[^"]*"`)
	got := scraped(t, node{status: whole}, counted())
	for i := range got {
		got[i] = goversion.ReplaceAllString(got[i], `goversion="go"`)
	}
	if *rewrite {
		if err := os.WriteFile("testdata/scrape.txt", []byte(strings.Join(got, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile("testdata/scrape.txt")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(strings.Split(strings.TrimSpace(string(want)), "\n"), got); diff != "" {
		t.Errorf("testdata/scrape.txt (-want +got):\n%s", diff)
	}
}

func TestDaemonThatDoesNotAnswerShowsNoState(t *testing.T) {
	got := strings.Join(scraped(t, node{err: errors.New("stopping")}, NewCounters(nil)), "\n")
	if !strings.Contains(got, `solevip_daemon_answers{cluster="orders"} 0`) || strings.Contains(got, "solevip_group") || !strings.Contains(got, "solevip_beats_total") {
		t.Error(got)
	}
}

func TestNoLedgerHasNoQuorumToMiss(t *testing.T) {
	s := api.Status{Nodes: []api.Machine{{Name: "lb1", Role: "member", RenewalAgeMS: -1}}, Groups: []api.Group{{Name: "web", Protection: "vrrp", Role: "holder"}}}
	got := strings.Join(scraped(t, node{status: s}, NewCounters(nil)), "\n")
	for _, name := range []string{"solevip_ledger_quorum", "solevip_node_beat_age_seconds"} {
		if strings.Contains(got, name) {
			t.Errorf("%s is shown:\n%s", name, got)
		}
	}
}

// names are the metrics that a text speaks of.
func names(text string) []string {
	found := map[string]bool{}
	for _, n := range regexp.MustCompile(`\bsolevip_[a-z_]+[a-z]\b`).FindAllString(text, -1) {
		found[regexp.MustCompile(`_(bucket|sum|count)$`).ReplaceAllString(n, "")] = true
	}
	return slices.Sorted(maps.Keys(found))
}

// TestEveryMetricIsDocumented holds the manual and the alerts to what is shown.
func TestEveryMetricIsDocumented(t *testing.T) {
	shown := names(strings.Join(scraped(t, node{status: whole}, counted()), "\n"))
	manual, err := os.ReadFile("../../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "\n## Metrics and alerts\n")
	section, _, _ = strings.Cut(section, "\n## ")
	if diff := cmp.Diff(shown, names(section)); diff != "" {
		t.Errorf("docs/monitoring.md (-shown +documented):\n%s", diff)
	}
}

func TestAFurtherReplicaDoesNotPage(t *testing.T) {
	for _, further := range []bool{false, true} {
		server := &api.DatabaseServer{FurtherReplica: further, Problems: []api.DatabaseProblem{{Breaks: true}}}
		lines := scraped(t, node{status: api.Status{Groups: []api.Group{{Name: "db", Database: &api.Database{Server: server}}}}}, counted())
		pages := slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, `breaks="yes"`) && strings.HasSuffix(l, " 1") })
		if pages == further {
			t.Errorf("a further replica: %v, pages: %v", further, pages)
		}
	}
}

package metrics

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/solevip/solevip/api"
)

const rulesFile = "../../packaging/prometheus.rules.yaml"

// rules is a file of alerts as Prometheus reads it.
type rules struct {
	Groups []struct {
		Name  string `yaml:"name"`
		Rules []struct {
			Alert       string            `yaml:"alert"`
			Expr        string            `yaml:"expr"`
			For         string            `yaml:"for"`
			Labels      map[string]string `yaml:"labels"`
			Annotations map[string]string `yaml:"annotations"`
		} `yaml:"rules"`
	} `yaml:"groups"`
}

// TestAlertsAreAboutWhatIsShown reads the file of alerts strictly, and finds every metric that it
// speaks of in a scrape, with the labels that it uses, and every alert in the manual.
func TestAlertsAreAboutWhatIsShown(t *testing.T) {
	b, err := os.ReadFile(rulesFile)
	if err != nil {
		t.Fatal(err)
	}
	d := yaml.NewDecoder(bytes.NewReader(b))
	d.KnownFields(true)
	var file rules
	if err := d.Decode(&file); err != nil {
		t.Fatal(err)
	}
	manual, err := os.ReadFile("../../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	scrape := scraped(t, node{status: whole}, counted())
	shown := names(strings.Join(scrape, "\n"))
	alerts := 0
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			alerts++
			if r.Alert == "" || r.Expr == "" || r.Labels["severity"] == "" || r.Annotations["summary"] == "" || r.Annotations["description"] == "" {
				t.Errorf("%s lacks something: %+v", r.Alert, r)
			}
			if _, err := time.ParseDuration(r.For); r.For != "" && err != nil {
				t.Errorf("%s: for: %v", r.Alert, err)
			}
			// A certificate's end is no state that passes.
			if lasts, _ := time.ParseDuration(r.For); r.Labels["severity"] == "page" && lasts < 30*time.Second && !strings.Contains(r.Expr, "time()") {
				t.Errorf("%s pages for what one scrape saw, such as a planned move", r.Alert)
			}
			if !strings.Contains(string(manual), "`"+r.Alert+"`") {
				t.Errorf("%s is not in the manual", r.Alert)
			}
			for _, name := range names(r.Expr) {
				if !slices.Contains(shown, name) {
					t.Errorf("%s: nothing is called %s", r.Alert, name)
				}
			}
			if strings.Count(r.Expr, "(") != strings.Count(r.Expr, ")") {
				t.Errorf("%s: unbalanced: %s", r.Alert, r.Expr)
			}
			for _, text := range r.Annotations {
				for _, label := range regexp.MustCompile(`\$labels\.([a-z]+)`).FindAllStringSubmatch(text, -1) {
					if label[1] != "instance" && !strings.Contains(r.Expr, label[1]) && !carries(scrape, names(r.Expr), label[1]) {
						t.Errorf("%s: no metric of it has the label %s", r.Alert, label[1])
					}
				}
			}
		}
	}
	if alerts < 8 {
		t.Errorf("%d alerts", alerts)
	}
}

// carries reports whether one of the metrics has a label.
func carries(scrape, metrics []string, label string) bool {
	return slices.ContainsFunc(scrape, func(line string) bool {
		return slices.ContainsFunc(metrics, func(m string) bool {
			return strings.HasPrefix(line, m+"{") && strings.Contains(line, label+`="`)
		})
	})
}

// TestADatabaseThatIsWellMeetsNoAlert finds the value 0 in each gauge on which a database's alerts page.
func TestADatabaseThatIsWellMeetsNoAlert(t *testing.T) {
	unset := &api.DatabaseServer{NotSetUp: true, Problems: []api.DatabaseProblem{{Breaks: true}}}
	for name, d := range map[string]*api.Database{
		"busy":                   {Primary: "a", Standby: "b", Nodes: []api.DatabaseNode{{Node: "b", Complete: true, MayTakeOver: true}}, Server: &api.DatabaseServer{Waiting: 9}},
		"its partner on standby": {Primary: "a", Standby: "b", Nodes: []api.DatabaseNode{{Node: "b", Complete: true}}, Server: &api.DatabaseServer{}},
		"before db init":         {Server: unset},
		"detached":               {Primary: "a", DetachedBy: "root", Server: &api.DatabaseServer{}},
	} {
		scrape := scraped(t, node{status: api.Status{Groups: []api.Group{{Name: "g", Database: d}}}}, counted())
		for _, gauge := range []string{"solevip_database_alone{", "solevip_database_oldest_wait_seconds{", `solevip_database_problems{breaks="yes"`} {
			if !slices.ContainsFunc(scrape, func(line string) bool { return strings.HasPrefix(line, gauge) && strings.HasSuffix(line, " 0") }) {
				t.Errorf("%s: %s} is not 0", name, gauge)
			}
		}
	}
}

func TestAPrimaryWithoutAProvedStandbyIsAlone(t *testing.T) {
	for _, standby := range []string{"", "b"} {
		d := &api.Database{Primary: "a", Standby: standby, Nodes: []api.DatabaseNode{{Node: "a", Complete: true}, {Node: "b"}}}
		scrape := scraped(t, node{status: api.Status{Groups: []api.Group{{Name: "g", Database: d}}}}, counted())
		if !slices.Contains(scrape, `solevip_database_alone{cluster="orders",group="g"} 1`) {
			t.Errorf("with the partner %q it is not alone", standby)
		}
	}
}

// TestAVerdictPagesOnceForTheCluster finds no other page for what a verdict says, and each code that
// an alert names in the list of codes.
func TestAVerdictPagesOnceForTheCluster(t *testing.T) {
	var file rules
	b, err := os.ReadFile(rulesFile)
	if err == nil {
		err = yaml.Unmarshal(b, &file)
	}
	codes, readErr := os.ReadFile("../../docs/problems.md")
	if err != nil || readErr != nil {
		t.Fatal(err, readErr)
	}
	inVerdict := regexp.MustCompile(`solevip_(group_(verdict|held|blocked|unprotected)|ledger_quorum|node_beat_age|database_(alone|paired))`)
	var pages []string
	for _, r := range file.Groups[0].Rules {
		for _, m := range regexp.MustCompile(`code[=!~]+"(.*?)"`).FindAllStringSubmatch(r.Expr, -1) {
			for code := range strings.SplitSeq(m[1], "|") {
				if !bytes.Contains(codes, []byte("\n- [`"+code+"`](")) {
					t.Errorf("%s: %s is no code", r.Alert, code)
				}
			}
		}
		if r.Labels["severity"] != "page" || !inVerdict.MatchString(r.Expr) {
			continue
		}
		pages = append(pages, r.Alert)
		for part := range strings.SplitSeq(r.Expr, " or ") {
			if !strings.HasPrefix(part, "max by (cluster, group) (") {
				t.Errorf("%s pages for each node: %s", r.Alert, part)
			}
		}
	}
	want := []string{"SolevipGroupDown", "SolevipNoFailover", "SolevipClientsMissing"} // the second excludes the third
	if !slices.Equal(pages, want) {
		t.Errorf("%v page for a verdict, want %v", pages, want)
	}
}

func TestAGroupThatIsHeldWithoutTheLedgerMeetsItsAlert(t *testing.T) {
	scrape := scraped(t, node{status: api.Status{Groups: []api.Group{{Name: "g", Held: true, Failsafe: true}}}}, counted())
	if !slices.Contains(scrape, `solevip_group_failsafe{cluster="orders",group="g"} 1`) {
		t.Error(scrape)
	}
}

func TestFailoversAreCountedFromTheHistory(t *testing.T) {
	now := time.Now().Truncate(time.Second)
	change := func(kind api.ChangeKind, ago time.Duration, groups ...string) api.Change {
		return api.Change{Kind: kind, At: now.Add(-ago).Format(time.RFC3339Nano), Groups: groups}
	}
	scrape := scraped(t, node{status: api.Status{
		Groups: []api.Group{{Name: "a"}, {Name: "b"}, {Name: "c"}, {Name: "plain", Protection: "vrrp"}, {Name: "unnamed", Holder: "db2", Previous: "db1"}},
		History: []api.Change{
			{Kind: api.ChangeFailover, At: now.Format(time.RFC3339), From: "db1", To: "db2", Groups: []string{"other"}, Count: 30},
			change(api.ChangePlanned, 0, "a", "c"), change(api.ChangeRestart, 0, "b"), change("", 0, "c"),
			change(api.ChangeFailover, time.Minute, "a", "b"), change(api.ChangeFailover, 50*time.Minute, "a"),
			change(api.ChangeFailover, 61*time.Minute, "a"),
		},
	}}, counted())
	for _, want := range []string{
		`solevip_group_recent_failovers{cluster="orders",group="a"} 2`,
		`solevip_group_recent_failovers{cluster="orders",group="b"} 1`,
		`solevip_group_recent_failovers{cluster="orders",group="c"} 0`,
		`solevip_group_recent_failovers{cluster="orders",group="unnamed"} 1`,
		`solevip_group_recent_restarts{cluster="orders",group="b"} 1`,
		`solevip_group_last_failover_timestamp_seconds{cluster="orders",group="c"} 0`,
		fmt.Sprint(`solevip_group_last_failover_timestamp_seconds{cluster="orders",group="a"} `, float64(now.Unix()-60)),
	} {
		if !slices.Contains(scrape, want) {
			t.Errorf("the scrape lacks %s", want)
		}
	}
	if slices.Contains(scrape, `solevip_group_recent_failovers{cluster="orders",group="plain"} 0`) {
		t.Error("a group without a history is said to have had no failover")
	}
}

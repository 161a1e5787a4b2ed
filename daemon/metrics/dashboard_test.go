package metrics

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestTheDashboardAsksForWhatIsShown finds every metric, label and fixed label value of the
// dashboard's queries in a scrape.
func TestTheDashboardAsksForWhatIsShown(t *testing.T) {
	var dashboard struct {
		Templating struct {
			List []struct{ Name, Type, Query string }
		}
		Panels []struct {
			Type, Title string
			Targets     []struct{ Expr, LegendFormat string }
		}
	}
	b, err := os.ReadFile("../../packaging/grafana.dashboard.json")
	if err == nil {
		err = json.Unmarshal(b, &dashboard)
	}
	if err != nil || len(dashboard.Panels) == 0 {
		t.Fatalf("no panels: %v", err)
	}
	scrape := scraped(t, node{status: whole}, counted())
	for _, v := range dashboard.Templating.List {
		if v.Type == "query" {
			checkQuery(t, scrape, v.Query, "{{"+v.Name+"}}")
		}
	}
	for _, p := range dashboard.Panels {
		if len(p.Targets) == 0 && p.Type != "row" {
			t.Errorf("%s has no query", p.Title)
		}
		for _, q := range p.Targets {
			checkQuery(t, scrape, q.Expr, q.LegendFormat)
			if strings.Count(q.Expr, "solevip_") != strings.Count(q.Expr, `cluster="$cluster"`) {
				t.Errorf("%s mixes clusters: %s", p.Title, q.Expr)
			}
		}
	}
}

var (
	metricName = regexp.MustCompile(`solevip_\w+`)
	labelNames = regexp.MustCompile(`(?:by|on|group_left) \(([^)]*)\)|\{\{(\w+)\}\}|(\w+)[=!~]+"`)
	labelValue = regexp.MustCompile(`(\w+)!?=("\w+")`)
)

func checkQuery(t *testing.T, scrape []string, query, legend string) {
	t.Helper()
	series := `instance="added by Prometheus"`
	for _, name := range metricName.FindAllString(query, -1) {
		own := slices.DeleteFunc(slices.Clone(scrape), func(line string) bool { return !strings.HasPrefix(line, name+"{") })
		if len(own) == 0 {
			t.Errorf("%s: there is no metric %s", query, name)
		}
		series += strings.Join(own, "\n")
	}
	var wanted []string
	for _, m := range labelNames.FindAllStringSubmatch(query+legend, -1) {
		for label := range strings.SplitSeq(m[1]+m[2]+m[3], ", ") {
			wanted = append(wanted, label+"=")
		}
	}
	for _, m := range labelValue.FindAllStringSubmatch(query, -1) {
		wanted = append(wanted, m[1]+"="+m[2])
	}
	for _, label := range wanted {
		if !regexp.MustCompile(`\b` + label).MatchString(series) {
			t.Errorf("%s: no series has %s", query, label)
		}
	}
}

package systemd

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/test/kit/nspawn"
)

// startPrometheus runs a real Prometheus with the package's rules on the client's machine. It scrapes
// more often than the manual asks for, so that it misses no short state.
func (s *site) startPrometheus() {
	for _, node := range s.nodes {
		s.run(node, `sed -i 's/^  listen: 127.0.0.1:9420.*/  listen: 0.0.0.0:9420\n  insecure: true/' /etc/solevip/solevip.yaml; solevip reload`)
	}
	s.run(nspawn.Client, fmt.Sprintf(`dpkg-deb -x /var/cache/apt/archives/prometheus_*.deb prometheus; cat >prometheus.yaml <<END
global: {scrape_interval: 2s, evaluation_interval: 2s}
rule_files: [/usr/share/doc/solevip/prometheus.rules.yaml]
scrape_configs: [{job_name: solevip, static_configs: [{targets: ["%s:9420"]}]}]
END
		systemd-run --same-dir --unit prometheus prometheus/usr/bin/prometheus --config.file prometheus.yaml --storage.tsdb.path series`,
		strings.Join(s.nodes, `:9420", "`)))
	s.await("Prometheus scrapes every node", func() error {
		if up, err := s.query("solevip_ledger_quorum == 1"); len(up) != len(s.nodes) {
			return fmt.Errorf("it has %v: %v", up, err)
		}
		return nil
	})
}

// query returns the labels of each series in the result.
func (s *site) query(expression string) (series []map[string]string, err error) {
	out, err := s.try(nspawn.Client, "curl -sS --fail-with-body localhost:9090/api/v1/query --data-urlencode 'query="+expression+"'")
	if err != nil {
		return nil, err
	}
	var answer struct {
		Data struct {
			Result []struct{ Metric map[string]string }
		}
	}
	err = json.Unmarshal([]byte(out), &answer)
	for _, r := range answer.Data.Result {
		series = append(series, r.Metric)
	}
	return series, err
}

// alertsSince names the alerts of a severity that have fired, however briefly.
func (s *site) alertsSince(since time.Time, severity string) (names []string) {
	s.t.Helper()
	fired, err := s.query(fmt.Sprintf(`max_over_time(ALERTS{alertstate="firing", severity=%q}[%ds])`, severity, int(time.Since(since).Seconds())+1))
	s.must(err)
	for _, labels := range fired {
		names = append(names, labels["alertname"])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

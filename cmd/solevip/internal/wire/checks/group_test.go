package checks

import (
	"errors"
	"slices"
	"testing"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/metrics"
	"github.com/solevip/solevip/internal/problem"
)

func TestChecksOfLinksAndTheirWarnings(t *testing.T) {
	conf, err := config.Parse("c.yaml", []byte(`
cluster: {nodes: {a: {}, b: {}}}
groups:
  web:
    protection: vrrp
    instances: [{interface: eth0, vrid: 1, addresses: [{address: 10.0.1.1, interface: eth1}, {address: 10.0.2.1, interface: eth2}]}]
    checks: [{name: own, interface: {name: eth1}, weight: -20}, {name: link eth2, ping: 10.0.2.254}]
`), config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	w := NewBuilder(startup.Offline(conf, "a", app.Paths{}), metrics.NewCounters(nil))
	checks, err := w.ForGroup(conf.Groups[0], nil)
	var names []string
	for _, c := range checks {
		names = append(names, c.Options().Name)
	}
	if want := []string{"own", "link eth2", "link eth0", "link eth2 (built in)"}; err != nil || !slices.Equal(names, want) {
		t.Fatalf("%q, want %q: %v", names, want, err)
	}

	o := daemon.Options{Inspect: func() []problem.Problem { return problem.FromTexts("another") }}
	startup.AddProblems(&o, w.Problems)
	for _, c := range checks {
		c.Options().Stale(errors.New("why"))
	}
	checks[1].Options().Stale(nil)
	checks[3].Options().Stale(nil)
	want := []string{"check link eth0 cannot run and keeps its last result: why", "check own of web cannot run and keeps its last result: why", "another"}
	if got := problem.Texts(o.Inspect()); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

package notifiers

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon/notify"
)

func TestOneNodeThatHasTheTargetSendsAVerdict(t *testing.T) {
	conf, err := config.Parse("c.yaml", []byte(`
cluster:
  name: c
  nodes: {a: {address: 192.0.2.1}, b: {address: 192.0.2.2}, c: {address: 192.0.2.3}}
groups:
  web: {protection: vrrp, members: [b, c], instances: [{interface: eth0, vrid: 1, addresses: [192.0.2.10/24]}]}
notify:
  - {mail: {server: "192.0.2.4:25", from: "solevip@{node}.example.net", to: [ops@example.net]}}
  - {webhook: "http://192.0.2.4/", groups: [web]}
  - {webhook: "http://192.0.2.4/", nodes: [c]}
  - {webhook: "http://192.0.2.4/", events: [role, blocked]}
`), config.Options{CheckNotify: Validator("")})
	if err != nil {
		t.Fatal(err)
	}
	down := []notify.Judged{{Group: "web", Verdict: api.Verdict{State: api.StateDown}, Witnesses: []notify.Witness{{Node: "a"}, {Node: "b"}, {Node: "c"}}}}
	for i, want := range [][]string{{"a"}, {"b"}, {"c"}, nil} {
		var senders []string
		for _, node := range conf.Notifiers(conf.Notify[i]) {
			routes, err := routesOf(startup.Offline(conf, node, app.Paths{}), conf.Notify[i])
			if err != nil {
				t.Fatal(err)
			}
			teller := notify.NewTeller("c", node, "x")
			teller.Verdicts(time.Time{}, 0, down)
			if routes[0].Wants(teller.Verdicts(time.Time{}, time.Hour, down)[0]) {
				senders = append(senders, node)
			}
		}
		if !slices.Equal(senders, want) {
			t.Errorf("notify[%d] is sent by %v, want %v", i, senders, want)
		}
	}
}

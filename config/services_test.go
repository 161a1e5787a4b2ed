package config

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/service"
)

// soundServices checks what package service promises of a list.
func soundServices(t *testing.T, list service.List) {
	t.Helper()
	names := map[string]bool{}
	for _, s := range list {
		marker, timed := s.Kind == service.KindAddresses, min(s.Timing.Start, s.Timing.Stop, s.Timing.Inspect, s.Timing.Interval) > 0
		if names[s.Name] || marker != (s.Name == "") || marker == timed {
			t.Errorf("item %+v of %+v", s, list)
		}
		names[s.Name] = true
	}
	if len(list) > 0 && !names[""] {
		t.Errorf("no marker in %+v", list)
	}
}

func parseServices(items string, o Options) (Config, error) {
	return Parse("c.yaml", []byte(`
cluster: {name: c, insecure: true, nodes: {a: {address: 10.0.0.1}, b: {address: 10.0.0.2}, arb: {address: 10.0.0.3, role: arbiter}}}
fencing: {a: {levels: [[{agent: {name: fence_a}}]]}, b: {levels: [[{agent: {name: fence_b}}]]}}
groups: {g: {instances: [{interface: eth0, vrid: 1, addresses: [10.0.0.9/24]}], services: [`+items+`]}}`), o)
}

// aboutServices returns what is said of the services.
func aboutServices(c Config, err error) (text string) {
	for _, line := range said(c, err) {
		if strings.Contains(line, ".services") {
			text += line + "\n"
		}
	}
	return text
}

func TestTimeoutsOfAResourceAgent(t *testing.T) {
	seconds := func(start, stop, inspect time.Duration) service.Timing {
		return service.Timing{Start: start * time.Second, Stop: stop * time.Second, Inspect: inspect * time.Second, Interval: 10 * time.Second, Restarts: 2}
	}
	for name, tt := range map[string]struct {
		keys          string
		advised, want service.Timing
		err           error
	}{
		"the agent's advice counts":     {"", seconds(40, 600, 30), seconds(40, 600, 30), nil},
		"the file wins":                 {"start_timeout: 90s, stop_timeout: 5s", seconds(40, 600, 30), seconds(90, 5, 30), nil},
		"a look gets 20 s at least":     {"", seconds(5, 5, 5), seconds(5, 5, 20), nil},
		"silence is a warning, no more": {"", service.Timing{}, seconds(90, 90, 20), errors.New("no answer")},
	} {
		c, err := parseServices("{agent: Dummy, "+tt.keys+"}", Options{
			Node: "a", Files: NeedFiles, ServiceTimeouts: func(service.Agent) (service.Timing, error) { return tt.advised, tt.err },
		})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got, warned := c.Groups[0].ServiceList()[0].Timing, aboutServices(c, nil); got != tt.want || (warned != "") != (tt.err != nil) {
			t.Errorf("%s: got %+v, want %+v; warnings: %s", name, got, tt.want, warned)
		}
	}
}

func TestWhereAFindingRefusesTheFile(t *testing.T) {
	places := []Options{{Node: "a", Files: NeedFiles}, {Node: "arb", Files: NeedFiles}, {Files: WarnFiles}}
	for _, tt := range []struct {
		item    string
		finding service.Finding
		want    string // on a member, an arbiter and a laptop
	}{
		{"agent: Dummy", service.Finding{Refuses: true}, "!-!"},
		{"agent: Dummy", service.Finding{Refuses: true, Missing: true}, "!-?"},
		{"agent: Dummy", service.Finding{}, "?-?"},
		{"mount: {device: /dev/a, path: /srv}", service.Finding{Refuses: true}, "!-!"},
		{"unit: nginx", service.Finding{Refuses: true}, "!-?"},
	} {
		got := ""
		for _, o := range places {
			o.CheckService = func(service.Spec, service.List) []service.Finding { return []service.Finding{tt.finding} }
			got += (aboutServices(parseServices(tt.item, o)) + "-")[:1]
		}
		if got != tt.want {
			t.Errorf("%s with %+v: got %s, want %s", tt.item, tt.finding, got, tt.want)
		}
	}
}

func TestNoMountHoldsTheDaemonsOwnPaths(t *testing.T) {
	for own, refused := range map[string]bool{"/srv/a": true, "/srv/a/b/state": true, "/srv/ab": false, "/srv": false} {
		if _, err := parseServices("mount: {device: /dev/a, path: /srv/a}", Options{OwnPaths: []string{own}}); (err != nil) != refused {
			t.Errorf("%s: %v", own, err)
		}
	}
}

func TestTheLimitOnServices(t *testing.T) {
	items := "addresses"
	for n := 1; n <= 33; n++ {
		items += fmt.Sprintf(", unit: u%d", n)
		if _, err := parseServices(items, Options{}); (err != nil) != (n > 32) {
			t.Errorf("%d items: %v", n, err)
		}
	}
}

func TestNoMessageRepeatsTheValueOfAnOption(t *testing.T) {
	if text := aboutServices(Load("testdata/files/services-wrong.yaml", Options{})); text == "" || strings.Contains(text, "hunter2") {
		t.Errorf("said:\n%s", text)
	}
}

func TestWhichOptionsAreSecret(t *testing.T) {
	for option, want := range map[string]int{
		"incoming_password: x": 1, "client_secret: x": 1, `options: "user=a,password=x"`: 1, `url: "https://a:x@host/"`: 1,
		`password: ""`: 0, "password_file: /etc/x": 0, "options: credentials=/etc/x": 0, `url: "https://host:80/a@b"`: 0,
	} {
		c, err := parseServices("{unit: a}, {agent: {name: Dummy, options: {"+option+"}}}", Options{})
		if got := SecretOptions(c); err != nil || len(got) != want {
			t.Errorf("%s: got %q, %v", option, got, err)
		}
	}
}

func TestAnAddressInTheListIsNotTakenForAUnit(t *testing.T) {
	for _, item := range []string{"10.0.0.9", "10.0.0.9/24", `"2001:db8::9/64"`} {
		if got := aboutServices(parseServices(item, Options{})); !strings.Contains(got, "write - addresses") {
			t.Errorf("%s: %s", item, got)
		}
	}
}

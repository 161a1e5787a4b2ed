package apps

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestTheManualHasEveryLine(t *testing.T) {
	example := regexp.MustCompile(`10\.0\.0\.100|db1|shop|PASSWORD|\bapp\b`)
	for _, kind := range []string{"mariadb", "mysql", "postgresql"} {
		s := Site{
			Kind: kind, VIP: "192.0.2.1", Port: "1234", Members: []string{"192.0.2.2:7000"}, Balancer: "7001",
			User: "tester", Password: "secret", Database: "orders",
		}
		for _, r := range routes {
			for _, d := range r.Drivers(kind) {
				line, err := s.Line(d, r)
				if err != nil || example.MatchString(line) || !strings.Contains(line, s.account(d, r)) {
					t.Errorf("%s, %s, %s: got %q, %v", kind, d.Name, r, line, err)
				}
			}
			if r.PoolPort() == "" {
				continue
			}
			if config, _, err := s.PgBouncerConfig(r, "users"); err != nil || example.MatchString(config) {
				t.Errorf("%s: got %q, %v", r, config, err)
			}
		}
	}
}

func TestRecovery(t *testing.T) {
	fault, back := time.UnixMilli(1000), time.UnixMilli(4000)
	const ms = time.Millisecond
	for _, c := range []struct {
		name   string
		role   Role
		output string
		want   Recovery
		ok     bool
	}{
		{"an error, then a write", Busy, "4200 busy error reset\n4500 busy ack 1", Recovery{200 * ms, 500 * ms}, true},
		{"a pool hides the error", Idle, "4100 idle ack 1", Recovery{100 * ms, 100 * ms}, true},
		{"the previous primary's write doesn't count", Busy, "1010 busy ack 1", Recovery{}, false},
		{"another connection's write doesn't count", Waiting, "900 waiting wait\n4100 busy ack 1", Recovery{}, false},
		{"errors alone are no recovery", Busy, "4200 busy error refused", Recovery{Noticed: 200 * ms}, false},
		{"a wait ends early", Waiting, "1100 waiting error closed\n4300 waiting ack 1", Recovery{0, 300 * ms}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			var app App
			if err := app.record(strings.NewReader(c.output)); err != nil {
				t.Fatal(err)
			}
			if got, ok := app.Recovery(c.role, fault, back); got != c.want || ok != c.ok {
				t.Errorf("got %v, %v; want %v, %v", got, ok, c.want, c.ok)
			}
		})
	}
}

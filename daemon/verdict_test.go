package daemon

import (
	"testing"
	"time"

	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/health"
	"github.com/solevip/solevip/internal/problem"
)

func TestVerdictOfANode(t *testing.T) {
	for _, tt := range []struct {
		name  string
		alter func(*group)
		total health.Total
		want  string
		code  problem.Code
	}{
		{"nothing is wrong", func(*group) {}, health.Total{}, "", ""},
		{"what begins waits for its checks", func(*group) {}, health.Total{Wait: "unknown"}, "unknown", problem.ReasonChecksPending},
		{"what was fit once doesn't wait", func(g *group) { g.fit = true }, health.Total{Wait: "unknown"}, "", ""},
		{"what was up already doesn't wait", func(g *group) { g.config.Inherited = &claim.Inheritance{} }, health.Total{Wait: "unknown"}, "", ""},
		{"the start delay is not over", func(g *group) { g.begins = time.Minute }, health.Total{}, "the start delay of 1m0s is not over", problem.ReasonStartDelay},
		{"a fault", func(g *group) { g.fit = true }, health.Total{Fault: "no disk"}, "no disk", problem.NodeUnfit},
		{"the next file drops it", func(g *group) { g.dropped = "dropped" }, health.Total{Fault: "no disk"}, "dropped", problem.ReasonNotAMember},
		{"the file never had it", func(g *group) { g.left, g.dropped = true, "dropped" }, health.Total{}, "the file does not give it to db1", problem.ReasonNotAMember},
	} {
		g := newGroup(0, Group{Name: "db", StartDelay: time.Minute}, claim.Config{})
		tt.alter(g)
		if got, code := g.verdict(tt.total, "db1"); got != tt.want || got != "" && code != tt.code {
			t.Errorf("%s: %q (%s), want %q (%s)", tt.name, got, code, tt.want, tt.code)
		}
	}
}

package daemon_test

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
)

func TestANodesOwnReportTakesTheCheckMarkAwayWhileItLasts(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		var found atomic.Pointer[[]api.Problem]
		found.Store(&[]api.Problem{})
		c.log = slog.New(slog.NewTextHandler(lines(func(text string) { c.tape.add("logged %s", text[len("time=2000-01-01T00:00:00.000Z "):]) }), nil))
		c.alter = func(node string, o *daemon.Options) {
			if o.PublishEvery = ttl; node == "db2" {
				o.Inspect = func() []api.Problem { return *found.Load() }
			}
		}
		c.held()
		verdicts := func(want api.State, problems ...api.Problem) {
			t.Helper()
			found.Store(&problems)
			time.Sleep(1500 * time.Millisecond)
			for _, node := range []string{"db1", "db2"} {
				c.want("the verdict of "+node, c.db(node).Verdict.State, want)
			}
		}
		time.Sleep(time.Minute)
		hook := api.Problem{Code: problem.StartWouldFail, Node: "db2", Group: "db", What: "no hook", Remedy: "install it"}
		link, other := hook, hook
		link.What, link.Remedy, other.Group = "no interface", "create it", "web"
		verdicts(api.StateReady, api.Problem{Code: problem.PathExposed, Node: "db2", What: "a mere warning"})
		verdicts(api.StateNoFailover, hook)
		verdicts(api.StateNoFailover, hook, link)
		c.want("warnings", c.tape.count(`logged level=WARN msg="a takeover by this node would fail"`), 2)
		verdicts(api.StateReady, other)
		verdicts(api.StateReady)
		c.want("all-clears", c.tape.count(`logged level=INFO msg="a problem that prevented a takeover has ended"`), 2)

		verdicts(api.StateNoFailover, hook)
		_, err := c.machine["db1"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db"})
		c.says(err, "db2 can't take over db: no hook")
		c.kill("db1")
		c.await("db2 binds db epoch 2", time.Minute) // no report blocks a failover
	})
}

package netns_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestFailbackOnEachLedger moves a group by a weight, by a pin and by its end.
func TestFailbackOnEachLedger(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, begin := range map[string]func(*testing.T, ...func(*lab.Options)) *cluster{
		"etcd": func(t *testing.T, change ...func(*lab.Options)) *cluster {
			return newClusterOnEtcd(t, change...).cluster
		},
		"shared arbiters under lease": func(t *testing.T, change ...func(*lab.Options)) *cluster {
			return newCluster(t, append(change, func(o *lab.Options) { o.Remote, o.Protection = true, "lease" })...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "penalty")
			check := "checks: [{file: {path: " + file + "}, weight: -150, interval: 100ms, nodes: [db1]}]"
			c := begin(t, func(o *lab.Options) { o.Group = []string{"preempt: true", "preempt_delay: 1s", check} })
			c.answers("db1")

			c.must(os.WriteFile(file, []byte("1\n"), 0o644))
			c.answers("db2")
			c.showsFailback(api.FailbackWaiting, "not on its preferred member db1: the checks' weights give db1 priority 50, and db2 priority 100")

			c.prints("is pinned to db2", "switchover", lab.GroupOf(c.status("db1")).Name, "--to", "db2")
			c.must(os.Remove(file))
			c.showsFailback(api.FailbackPinned, "pinned to db2 by a switchover; to end the pin: solevip switchover")
			epoch := c.epoch("db2")
			c.nothingMoved(c.watch(time.Now(), 4*time.Second), "db2", epoch)

			c.prints("failback is resumed", "switchover", lab.GroupOf(c.status("db1")).Name, "--resume-failback")
			c.answers("db1")
			c.says("db2", func(s api.Status) bool {
				return lab.GroupOf(s).Failback == nil && len(s.History) > 0 && strings.HasPrefix(s.History[0].Why, "automatic switchover to db1")
			})
		})
	}
}

// showsFailback waits for a state in db1's status, and then wants a text.
func (c *cluster) showsFailback(state api.FailbackState, text string) {
	c.t.Helper()
	c.says("db1", func(s api.Status) bool { f := lab.GroupOf(s).Failback; return f != nil && f.State == state })
	c.prints(text, "status")
}

// prints runs a command on db1, and wants a text in its output.
func (c *cluster) prints(text string, args ...string) {
	c.t.Helper()
	out, err := c.Ask(c.t.Context(), "db1", "", args...)
	if c.t.Log(out); err != nil || !strings.Contains(out, text) {
		c.t.Errorf("solevip %s: %v; want %q", strings.Join(args, " "), err, text)
	}
}

package netns_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// drain runs a shell script under solevip node drain. The script has the run directory as $0.
func (c *cluster) drain(node, script string, flags ...string) (string, error) {
	args := slices.Concat([]string{"node", "drain", "--yield", "3s", "--timeout", "3m", "--run-dir", c.RunDir(node)}, flags)
	args = append(args, "--", "sh", "-c", script, c.RunDir(node))
	out, err := exec.CommandContext(c.t.Context(), c.Binary, args...).CombinedOutput()
	c.t.Logf("node drain on %s: %v\n%s", node, err, out)
	return string(out), err
}

// TestDrainOnEachLedger drains both members at once. Each command reloads its daemon, as a package does.
func TestDrainOnEachLedger(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, begin := range map[string]func(*testing.T) *cluster{
		"raft": func(t *testing.T) *cluster { return newCluster(t, longTTL) },
		"etcd": func(t *testing.T) *cluster { return newClusterOnEtcd(t, longTTL).cluster },
		"shared arbiters under lease": func(t *testing.T) *cluster {
			return newCluster(t, longTTL, func(o *lab.Options) { o.Remote, o.Protection = true, "lease" })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, log := begin(t), filepath.Join(t.TempDir(), "log")
			holder := c.holder()
			other, epoch := map[string]string{"db1": "db2", "db2": "db1"}[holder], c.epoch(holder)
			var all sync.WaitGroup
			for _, node := range []string{other, holder} {
				all.Go(func() {
					note := "echo " + node + " >>" + log
					if _, err := c.drain(node, note+"; "+c.Binary+" reload --run-dir $0 && "+note); err != nil {
						t.Error(err)
					}
				})
				c.says(other, func(s api.Status) bool { return s.Drain != nil })
			}
			all.Wait()
			order, err := os.ReadFile(log)
			if want := []string{other, other, holder, holder}; !slices.Equal(strings.Fields(string(order)), want) {
				t.Errorf("the commands ran as %q (%v), want %v", order, err, want)
			}
			c.answers(other)
			if s := c.status(holder); s.Drain != nil || lab.GroupOf(s).Epoch != epoch+1 {
				t.Errorf("the lock is %+v, and the epoch went from %d to %d", s.Drain, epoch, lab.GroupOf(s).Epoch)
			}
		})
	}
}

// TestDrainWithAVRRPGroupAndAFailedCommand also shows the lock to an operator, who releases it.
func TestDrainWithAVRRPGroupAndAFailedCommand(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t, longTTL)
	text, err := os.ReadFile(c.ConfigFile())
	c.must(err)
	link := regexp.MustCompile(`interface: \w+`).Find(text)
	c.edit("groups:\n", "groups:\n  plain:\n    protection: vrrp\n    priority: {db1: 200, db2: 100}\n"+
		"    instances: [{"+string(link)+", vrid: 99, advert_interval: 250ms, addresses: [10.77.0.99/24]}]\n")
	for _, node := range []string{"db1", "db2", "arb"} {
		c.must(c.reload(node))
	}
	hasPlain := func(s api.Status) bool {
		return slices.ContainsFunc(s.Groups, func(g api.Group) bool { return g.Name == "plain" && g.Up })
	}
	c.says("db1", hasPlain)

	out, err := c.drain("db1", c.Binary+" status -o json --run-dir $0; exit 100")
	if err == nil || !strings.Contains(out, `"state": "running"`) || strings.Contains(out, `"up": true`) {
		t.Errorf("the command must fail, and run while db1 has no group up; the error is %v", err)
	}
	c.says("db2", func(s api.Status) bool { return s.Drain != nil && s.Drain.Stuck })
	c.prints("exit status 100", "status")
	out, err = c.drain("db2", "echo updated", "--timeout", "2s")
	if err == nil || strings.Contains(out, "updated") || !strings.Contains(out, "db1 has the drain lock") {
		t.Errorf("db2 must time out because of the lock; the error is %v", err)
	}
	c.prints("the drain lock of db1 (state: failed) is released", "node", "drain", "--release")
	c.prints("no node has the drain lock", "node", "drain", "--release")
	if _, err := c.drain("arb", "true"); err != nil {
		t.Error(err)
	}
}

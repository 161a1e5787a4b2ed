package daemon_test

import (
	"testing"
	"time"

	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/vrrp"
)

// One router has a changed VRRP password, and the other is not reloaded yet. db1 is the active one.
func TestRoutersHearEachOtherWhileThePasswordChanges(t *testing.T) {
	const overlap = time.Minute
	for _, reloaded := range []string{"db1", "db2"} {
		t.Run(reloaded+" first", func(t *testing.T) {
			plainVRRP(t, 1, func(t *testing.T, c *cluster) {
				c.alter = func(node string, o *daemon.Options) {
					in := &o.Groups[0].Instances[0]
					in.Router.Version, in.Router.Auth = vrrp.V2, vrrp.Pass("old")
					if node == reloaded {
						in.Router.Auth, in.FormerAuth = vrrp.Pass("new"), vrrp.Pass("old")
						in.FormerUntil = o.Clock() + overlap
					}
				}
				c.start("db1", "db2")
				time.Sleep(overlap - time.Second)
				c.want("up on db1", c.upOn("db1"), true)
				c.want("binds of db2", c.tape.count("db2 binds"), 0)
				time.Sleep(10 * time.Second)
				c.want("up on db2 once the old password has ended", c.upOn("db2"), true)
				c.kill("db2")
			})
		})
	}
}

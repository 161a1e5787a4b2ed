package machines_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/solevip/solevip/test/kit/guest"
	"github.com/solevip/solevip/test/kit/guest/guesttest"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

func systemDisk(t *testing.T) string {
	t.Helper()
	system, err := guest.SystemDisk()
	need.Available(t, err)
	return system
}

// awaitSoundSystems waits until Debian runs on machines that don't have solevip yet. In a rare boot
// under emulation, Debian's own units fail at every start. Such a machine gets a new disk and one
// more boot. Never call this after solevip is installed: it would hide the product's faults.
func (c cluster) awaitSoundSystems(nodes ...string) error {
	for _, node := range nodes {
		err := c.checkSystem(node)
		if err == nil {
			continue
		}
		c.t.Logf("replacing %s: %v\nits console:\n%s", node, err, c.Guest(node).Console())
		c.must(c.PowerOff(node))
		c.must(c.Guest(node).DiscardDisk())
		c.must(c.PowerOn(node))
		if again := c.checkSystem(node); again != nil {
			return fmt.Errorf("two boots of %s failed: %w", node, errors.Join(err, again))
		}
	}
	return nil
}

// checkSystem waits for the boot, and checks the units that the tests need. The state of the whole
// system would not do: a unit that systemd keeps restarting doesn't count as failed.
func (c cluster) checkSystem(node string) error {
	units := "nfs-server redis-server"
	if c.AppArmor {
		units = "apparmor mysql"
	}
	_, err := c.RunOn(c.ctx(), node, "sh", "-c", `for unit in systemd-udevd dbus `+units+`; do
		systemctl is-active --quiet $unit || { journalctl --boot --unit=$unit | head -n 30 >&2; exit 1; }
	done`)
	return err
}

func TestGuestWithBrokenSystemIsReplaced(t *testing.T) {
	tier.Long(t)
	guesttest.Require(t)
	c := newCluster(t, lab.Options{System: systemDisk(t)})
	for _, node := range members {
		c.must(c.PowerOn(node))
	}
	c.must(c.awaitSoundSystems(members...))
	sound, broken := c.Guest("db1").BootID(), c.Guest("db2").BootID()
	const breakRedis = "echo nonsense >>/etc/redis/redis.conf; sync; ! systemctl restart redis-server"

	c.sh("db2", breakRedis)
	c.must(c.awaitSoundSystems(members...))
	if c.Guest("db1").BootID() != sound || c.Guest("db2").BootID() == broken {
		t.Error("db2, and only db2, should have booted again")
	}

	// A fault that a new disk doesn't mend must fail the test.
	c.System = c.Guest("db1").Dir + "/system"
	c.sh("db1", breakRedis)
	c.sh("db2", breakRedis)
	c.must(c.PowerOff("db1"))
	if c.awaitSoundSystems("db2") == nil {
		t.Error("a system whose Redis never starts counts as sound")
	}
}

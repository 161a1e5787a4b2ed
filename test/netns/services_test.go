package netns_test

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// These are entries of the agent's journal. Each says what the machine had at that moment.
const (
	aStops  = "A stop server+disk+address, A stop cache+disk"
	bStops  = "B stop server+disk+address, B stop cache+disk"
	aStarts = "A start cache+disk, A start server+disk+address"
	bStarts = "B start cache+disk, B start server+disk+address"
)

func TestServicesMoveDespiteABusyShell(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newFileCluster(t)
	shell := c.types(c.first, `cd files; trap '' TERM; sleep 1h >/dev/null 2>&1 & echo $!`)
	container := c.types(c.first, `unshare -m sh -c 'sleep 1h >/dev/null 2>&1 & echo $!'`)
	c.moves(c.second)
	c.did(aStops + ", " + bStarts)
	c.shows("sleep (process " + shell + ")")
	c.types(c.first, "test -e /proc/"+container+"/exe")

	// A file system that has shut down is not restarted.
	c.types(c.second, "xfs_io -x -c 'shutdown -f' files")
	c.serves(c.first)
	c.did(bStops + ", " + aStarts)
	c.lostPower()
}

// The stop ends the operator's shell, whose end hangs up on the command.
func TestServicesMoveFromInsideTheMount(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newFileCluster(t)
	switchover := c.Binary + " switchover " + lab.GroupOf(c.status(c.first)).Name + " --run-dir " + c.RunDir(c.first)
	c.awaits("a fit backup", func() bool { return c.types(c.first, switchover+" --dry-run >/dev/null 2>&1 || echo no") == "" })
	c.types(c.first, `(cd files; `+switchover+` & trap "kill -HUP $!" TERM; wait) >own/said 2>&1 &`)
	c.serves(c.second)
	c.awaits("the command's answer", func() bool { return strings.Contains(c.types(c.first, "cat own/said"), "up after") })
	c.did(aStops + ", " + bStarts)
	c.lostPower()
}

func TestServicesNeedTheDiskOnTheBackup(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newFileCluster(t)
	c.types(c.second, `mv "$DISK" "$DISK.gone"`)
	c.shows("no failover is possible", "can't run on "+c.second, "does not exist")
	c.types(c.second, `mv "$DISK.gone" "$DISK"`)
	c.moves(c.second)
	c.lostPower()
}

func TestServicesThatDoNotStart(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newFileCluster(t)
	c.types(c.second, "touch own/cache-start-hangs")
	if err := c.Switchover(t.Context(), c.second); err == nil || !strings.Contains(err.Error(), "timed out") {
		t.Errorf("switchover to a member whose start hangs: %v", err)
	}
	c.serves(c.first)
	c.did(aStops + ", B start cache+disk, B stop cache+disk, " + aStarts)

	c.types(c.second, "mv own/cache-start-hangs own/cache-start-fails")
	c.types(c.first, "touch own/cache-start-fails")
	c.crash(c.first, "cache")
	c.shows("is down", "spoiled on db1", "spoiled on db2")
	c.types(c.second, "rm own/cache-start-fails")
	c.serves(c.second)
	c.lostPower()
}

func TestServicesThatDie(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newFileCluster(t)
	maintenance := func(args ...string) {
		_, err := c.Ask(t.Context(), c.first, "", append([]string{"maintenance"}, args...)...)
		c.must(err)
	}
	restarted := func(node string, times int) {
		t.Helper()
		c.awaits("a restart", func() bool {
			cache := c.item(node, "cache")
			return cache.Restarts == times && cache.State == api.ServiceRunning
		})
		c.serves(node)
	}
	from, epoch := time.Now(), c.epoch(c.first)
	maintenance("on", "--for", "1m", "--reason", "an upgrade")
	c.crash(c.first, "cache")
	c.shows("is down", "cache")
	c.watch(from, 2*time.Second)
	c.did("")

	maintenance("off")
	restarted(c.first, 1)
	c.did("A stop server+disk+address, A stop cache+disk+address, A start cache+disk+address, A start server+disk+address")
	c.nothingMoved(c.watch(from, 0), c.first, epoch)

	c.crash(c.first, "cache")
	c.serves(c.second)
	c.lostPower()

	// The last member has no limit.
	c.must(c.Stop(t.Context(), c.first))
	from, epoch = time.Now(), c.epoch(c.second)
	for times := 1; times <= 2; times++ {
		c.crash(c.second, "cache")
		restarted(c.second, times)
	}
	c.nothingMoved(c.watch(from, 0), c.second, epoch)
}

func TestServicesThatDoNotStopAreFenced(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, f := range []struct{ name, script, why, begins string }{
		{"agent", "touch own/cache-stop-fails", "the stop was spoiled", aStops + ", A stop cache+disk, "},
		{"mount", "cd files; sleep 1h 3<$DISK >/dev/null 2>&1 &", "still busy: sleep (process", aStops + ", B"},
	} {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			c := newFileCluster(t, func(o *lab.Options) { o.Group[1] = strings.Replace(o.Group[1], "}}", "}, stop_timeout: 3s}", 1) })
			c.types(c.first, f.script)
			t.Log(c.Switchover(t.Context(), c.second))
			c.serves(c.second)
			c.lostPower(c.first)
			// The holder goes on trying until its power is cut.
			if did := c.journal(); !strings.HasPrefix(did, f.begins) || !strings.HasSuffix(did, "A stop cache+disk, "+bStarts) {
				t.Errorf("starts and stops: %s", did)
			}
			c.shows(f.why)
		})
	}
}

func TestServicesWithoutALease(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newFileCluster(t)
	// The fence fails for now, so that the holder has the time to stop.
	fence := lab.Between(c.second, lab.BMCPort(c.first))
	c.must(c.Cut(append(c.FromPeers(c.first), fence...)...))
	c.awaits("the unmount", func() bool { return !c.mounted(c.first) })
	c.watch(time.Now(), c.TTL)
	c.did("A stop server+disk, A stop cache+disk")
	if c.mounted(c.second) {
		t.Error("mounted before the fence")
	}
	c.must(c.Heal(fence...))
	c.serves(c.second)
	c.lostPower(c.first)
}

func TestServicesOfAKilledDaemon(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newFileCluster(t, func(o *lab.Options) { o.TTL = tolerant(4 * time.Second) })
	from, epoch := time.Now(), c.epoch(c.first)
	c.must(c.SignalDaemon(c.first, syscall.SIGKILL))
	c.awaits("the daemon's end", func() bool { return !c.Runs(c.first) })
	c.must(c.Respawn(c.first))
	c.nothingMoved(c.watch(from, c.TTL), c.first, epoch)
	c.serves(c.first)
	c.did("")

	c.must(c.SignalDaemon(c.first, syscall.SIGKILL))
	c.serves(c.second)
	c.lostPower(c.first)
	c.did(bStarts)
}

func TestServicesOnABackup(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newFileCluster(t)
	// With these options the backup writes nothing to the holder's disk.
	const mount = "mount -o X-mount.mkdir,ro,noload $DISK "
	c.types(c.second, mount+"files")
	c.awaits("the stray's unmount", func() bool { return !c.mounted(c.second) })

	c.types(c.second, "touch own/cache-stop-fails; OCF_RESOURCE_INSTANCE=cache resource.d/lab/Test start")
	c.shows("the stop was spoiled", "fence off")
	if err := c.Switchover(t.Context(), c.second); err == nil {
		t.Error("the group moved to a member with a stray")
	}
	c.types(c.second, "rm own/cache-stop-fails")
	c.awaits("the stray's stop", func() bool { return c.item(c.second, "cache").State == api.ServiceStopped })

	// The disk at another path is left alone, but nothing is started while it is there.
	c.types(c.second, mount+"elsewhere")
	c.shows("is mounted at")
	c.crash(c.first, "server")
	c.shows("is down")
	c.journal()
	c.watch(time.Now(), 2*time.Second)
	if did := c.journal(); strings.Contains(did, "start") || c.item(c.first, "server").State == api.ServiceRunning {
		t.Errorf("the server was started beside a stray: %s", did)
	}
	c.types(c.second, "umount elsewhere")
	c.serves(c.first)
	c.lostPower()
}

func TestServicesWithATypoCostNoPower(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newFileCluster(t)
	c.types(c.first, "mkdir flies; mount -t tmpfs other flies")
	c.edit("/files,", "/flies,")
	if err := c.reload(c.first); err == nil || !strings.Contains(err.Error(), "another file system is mounted") {
		t.Errorf("reload with the path of another file system: %v", err)
	}
	c.edit("/flies,", "/files,")

	c.edit("type: ext4", "type: ext4, options: notime")
	c.must(c.reload(c.second))
	c.awaits("a switchover that names the failed mount", func() bool {
		err := c.Switchover(t.Context(), c.second)
		return err != nil && strings.Contains(err.Error(), "mount: ")
	})
	c.serves(c.first)
	c.did(aStops + ", " + aStarts)
	c.lostPower()
}

func TestServicesAndHooksThatLeftTheFileAreStopped(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newFileCluster(t, func(o *lab.Options) { o.Hook = filepath.Dir(o.Dir) + "/hook" })
	c.edit("    hooks:", "#   hooks:")
	for _, line := range c.Group {
		c.edit(line, "#"+line)
	}
	c.must(c.reload(c.first))
	c.serves(c.first)
	c.did("")
	c.moves(c.second)
	c.did("A stop server+disk+address, A hook, A stop cache+disk, B start cache+disk, B hook, B start server+disk+address")
	c.lostPower()
}

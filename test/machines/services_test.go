package machines_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

const (
	client    = "arb"
	redisUnit = "redis-server.service"
)

var (
	members = []string{"db1", "db2"}
	nodes   = []string{"db1", "db2", "arb"}
)

// It follows docs/services.md on Debian with systemd. Both members'
// kernels have the same disks, and the arbiter is the client. The stories build on each other.
func TestGuestsShareDisks(t *testing.T) {
	tier.Long(t)
	disks, err := emptyDisks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, lab.Options{System: systemDisk(t), SAN: disks})
	c.must(c.Up())
	c.must(c.awaitSoundSystems(nodes...))
	c.story("address", cluster.protectAddress)
	c.story("NFS", cluster.exportFiles)
	c.story("20 switchovers", cluster.moveFilesOften)
	c.story("Redis", cluster.addRedis)
	c.story("kill of Redis", cluster.killRedis)
	c.story("power cut", cluster.cutHolder)
	c.story("fsck", cluster.checkDisks)
}

func (c cluster) moveFilesOften() {
	const moves = 20
	before := c.awaitServing("files")
	for range moves {
		c.sh(client, c.recipes().moveFiles)
		c.awaitWrites("files")
	}
	c.expectFileRecords(c.expectMoves(before, moves).Holder)
}

func (c cluster) killRedis() {
	before := c.awaitServing("redis")
	c.sh(before.Holder, "systemctl kill --signal=KILL "+redisUnit)
	c.expectRedisRecords()
	c.awaitStatus(client, func(s api.Status) bool {
		return groupNamed(s, "redis").Service(redisUnit).On(before.Holder).Restarts == 1
	})
	c.expectMoves(before, 0)
}

// cutHolder cuts the power of a member that holds both groups, and whose units somebody has enabled.
func (c cluster) cutHolder() {
	victim := c.awaitServing("redis").Holder
	if c.awaitServing("files").Holder != victim {
		c.sh(client, c.recipes().moveFiles)
	}
	c.sh(victim, "systemctl --no-reload add-wants multi-user.target nfs-server redis-server; sync -f /etc")
	c.awaitWrites("files")
	c.expectNoFence()

	c.must(c.PowerOff(victim))
	c.expectFileRecords(lab.Other(victim))
	c.expectRedisRecords()
	c.awaitStatus(client, func(s api.Status) bool {
		return groupNamed(s, "files").Evidence == "power-off-verified" && groupNamed(s, "redis").Evidence == "power-off-verified"
	})

	c.must(c.PowerOn(victim))
	c.awaitRegistered(victim)
	for _, group := range []string{"files", "redis"} {
		if c.awaitServing(group).Holder == victim {
			c.t.Errorf("%s took %s back", victim, group)
		}
	}
	// These also show a start or a mount that was undone since. The fifth number counts a disk's writes.
	traces := c.sh(victim, `systemctl show --value -p InactiveExitTimestampMonotonic nfsdcld nfs-server redis-server
		awk '{print $5}' /sys/block/vdb/stat /sys/block/vdc/stat`)
	if got := strings.Join(strings.Fields(traces), " "); got != "0 0 0 0 0" {
		c.t.Errorf("after its boot %s has these start times of units, and writes to the disks: %s", victim, got)
	}
}

// checkDisks stops the backup's daemon first, so that nobody takes over.
func (c cluster) checkDisks() {
	holder := c.awaitServing("files").Holder
	c.awaitWrites("files")
	for _, node := range []string{lab.Other(holder), holder} {
		c.sh(node, "systemctl stop solevip; ! grep '^/dev/vd[bc]' /proc/mounts >&2")
	}
	for _, disk := range c.SAN {
		out, err := exec.Command("/sbin/fsck.ext4", "-fn", disk).CombinedOutput()
		if err != nil {
			c.t.Errorf("fsck: %v\n%s", err, out)
		}
	}
}

func groupNamed(s api.Status, name string) api.Group {
	if i := slices.IndexFunc(s.Groups, func(g api.Group) bool { return g.Name == name }); i >= 0 {
		return s.Groups[i]
	}
	return api.Group{}
}

// awaitServing waits until all items of a group, the named ones among them, run on its holder and
// are stopped on the other member.
func (c cluster) awaitServing(group string, items ...string) api.Group {
	c.t.Helper()
	return groupNamed(c.awaitStatus(client, func(s api.Status) bool {
		g := groupNamed(s, group)
		missing := func(name string) bool { return g.Service(name).Name == "" }
		unsettled := func(item api.Service) bool {
			return item.On(g.Holder).State != api.ServiceRunning || item.On(lab.Other(g.Holder)).State != api.ServiceStopped
		}
		return g.Held && !slices.ContainsFunc(items, missing) && !slices.ContainsFunc(g.Services, unsettled)
	}), group)
}

// expectMoves checks that a group has changed its holder so many times, without a fence.
func (c cluster) expectMoves(before api.Group, moves uint64) api.Group {
	c.t.Helper()
	c.expectNoFence()
	after := c.awaitServing(before.Name)
	if after.Epoch != before.Epoch+moves || (after.Holder == before.Holder) != (moves%2 == 0) {
		c.t.Fatalf("%s went from %s, epoch %d, to %s, epoch %d; want %d moves",
			before.Name, before.Holder, before.Epoch, after.Holder, after.Epoch, moves)
	}
	return after
}

// expectNoFence relies on the default, which leaves a fenced machine off.
func (c cluster) expectNoFence() {
	c.t.Helper()
	for _, node := range members {
		if !c.Powered(node) {
			c.t.Fatalf("%s was fenced", node)
		}
	}
}

package db_test

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

// tolerance is the longest that solevip waits for a server, with the default of down_after.
const tolerance = 10 * time.Second

// TestStalls plays writers that are slow or stand still. Only a fault of their own moves the group,
// and only to a partner.
func TestStalls(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, s := range []scenario{
		{name: "51 primary's disk is full", o: options{ownDisks: true}, befall: primaryDiskFills},
		{name: "52 primary's disk is all but full", o: options{ownDisks: true}, befall: primaryDiskIsTight},
		{name: "53 a lock on the primary", befall: primaryIsLocked},
		{name: "54 lone primary's server frozen", befall: lonePrimaryIsSlow},
		{name: "55 primary's server killed while the standby is out of service", befall: killedWithoutSuccessor},
	} {
		playOn(t, onAll, 0, builtIn{}, s)
	}
}

// mountDisk gives a machine's own directory a file system that the test can fill.
func (b *bed) mountDisk(node string) {
	dir := b.Own(node, private)
	b.must(syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=2g,mode=0755"))
	b.disks = append(b.disks, dir)
}

// unmountDisks lets each file system end with its last process.
func (b *bed) unmountDisks() {
	for _, dir := range b.disks {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			b.t.Error(err)
		}
	}
}

// leaveRoom shrinks that file system until only so many bytes are free, and returns how to undo it.
func (b *bed) leaveRoom(node string, bytes uint64) (makeRoom func()) {
	dir := b.Own(node, private)
	resize := func(size string) error { return syscall.Mount("", dir, "", syscall.MS_REMOUNT, "size="+size) }
	filler := filepath.Join(dir, "filler") // a disk is full only with less than a tenth free
	b.must(os.WriteFile(filler, make([]byte, 10*bytes), 0o600))
	b.await("the disk has shrunk", func() bool { // the server may write meanwhile
		var fs syscall.Statfs_t
		b.must(syscall.Statfs(dir, &fs))
		return resize(fmt.Sprint((fs.Blocks-fs.Bfree)*uint64(fs.Bsize)+bytes)) == nil
	})
	return func() { b.must(resize("2g")); b.must(os.Remove(filler)) }
}

// untouched returns a check that the server is still the same process, and writes in the same epoch.
func (b *bed) untouched(primary string) (check func(when string)) {
	before, epoch := b.serverPID(primary), b.epoch(primary)
	return func(when string) {
		b.t.Helper()
		b.stays(primary, when)
		if b.sameEpoch(primary, epoch); b.serverPID(primary) != before {
			b.t.Errorf("the server was restarted %s", when)
		}
	}
}

// primaryDiskFills moves the group once. The former primary follows without a copy when it has room.
func primaryDiskFills(b *bed, primary, standby string) {
	makeRoom := b.leaveRoom(primary, 0)
	b.takenBy(standby)
	b.load.eased.Store(true) // or the former writer would have much to catch up with
	check := b.untouched(standby)
	b.tells(primary, "is full")
	time.Sleep(tolerance)
	check("while the former primary's disk is full")
	makeRoom()
	b.catchesUp(standby, primary)
}

// primaryDiskIsTight checks that a nearly full disk only causes a warning while commits succeed.
func primaryDiskIsTight(b *bed, primary, _ string) {
	check := b.untouched(primary)
	b.load.eased.Store(true) // or the clients would use the rest up
	defer b.load.eased.Store(false)
	defer b.leaveRoom(primary, 15<<20)()
	b.tells(primary, "is full")
	time.Sleep(tolerance + 2*heartbeat)
	b.saysUp(primary)
	check("with little room")
}

func (b *bed) saysUp(primary string) {
	b.t.Helper()
	if d := b.databaseStatus("arb"); d.Primary != primary || !d.NoWrites.IsZero() {
		b.t.Errorf("the status doesn't say that %s is up: %v", primary, d)
	}
}

// primaryIsLocked holds the heartbeat up for longer than down_after and alone_after.
func primaryIsLocked(b *bed, primary, standby string) {
	check := b.untouched(primary)
	release := b.begin(primary, lockHeartbeat)
	b.tells(primary, "waiting for a lock")
	time.Sleep(tolerance)
	b.saysUp(primary)
	if d := b.databaseStatus("arb"); d.Standby != standby {
		b.t.Errorf("a lock has cost the primary its standby: %v", d)
	}
	release()
	check("after a lock")
}

// lonePrimaryIsSlow checks that solevip leaves it to an operator to kill a slow primary without a
// standby.
func lonePrimaryIsSlow(b *bed, primary, standby string) {
	b.must(b.PowerOff(standby))
	b.withoutStandby(primary, "when it is off")
	b.stays(primary, "without its standby")
	check := b.untouched(primary)
	b.signalServer(primary, syscall.SIGSTOP)
	b.tells(primary, "kill -9 ")
	time.Sleep(tolerance)
	b.signalServer(primary, syscall.SIGCONT)
	check("after it stood still")
}

// killedWithoutSuccessor checks that the primary is restarted and promoted again without an
// operator.
func killedWithoutSuccessor(b *bed, primary, standby string) {
	b.mustAsk(standby, "node", "standby", standby, "--reason", "the test wants it", "--yes")
	b.await(primary+" knows of the standby", func() bool { return !mayTakeOver(b.databaseStatus(primary), standby) })
	b.signalServer(primary, syscall.SIGKILL)
	b.takenBy(primary)
	b.mustAsk(standby, "node", "online", standby)
}

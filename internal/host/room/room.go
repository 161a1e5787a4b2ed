// Package room measures how much room the state directory's file system has, and words the problem
// when it runs out. The daemon and doctor share its threshold. It frees and reserves nothing.
package room

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/problem"
)

// Room describes a file system.
type Room struct {
	Free        uint64 // bytes
	FewInodes   bool
	InMemory    bool // its content is lost at a reboot
	CopyOnWrite bool // even overwriting a file needs free space
}

const (
	leastBytes    = 64 << 20
	leastInMemory = 1 << 20 // a file system in memory is small on purpose
	leastInodes   = 16
)

// Low reports whether the ledger may soon fail to write.
func (r Room) Low() bool {
	return r.FewInodes || r.Free < leastInMemory || r.Free < leastBytes && !r.InMemory
}

// Lacking reports whether an error is that of a full disk, or of an exhausted quota.
func Lacking(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// Level says how full a disk is.
type Level int

// A disk that can't be measured has enough room.
const (
	Enough Level = iota
	Low
	None // a write was refused
)

// Problem describes a node's state disk. It is zero while there is enough room. Its words have no
// measurement, because each change of them would be published.
func (l Level) Problem(node, dir string) problem.Problem {
	if l == Enough {
		return problem.Problem{}
	}
	what := fmt.Sprintf("the state disk of %s is nearly full", node)
	if l == None {
		what = fmt.Sprintf("the state disk of %s is full", node)
	}
	return problem.Problem{
		Code: problem.StateDiskFull, Node: node, What: what,
		Remedy: fmt.Sprintf("free some space or inodes for %s on %s (see df -h and df -i)", dir, node),
	}
}

// measureEvery is how old a measurement may be before the next one begins.
const measureEvery = 3 * time.Second

// Gauge measures a directory's disk in the background, for as long as somebody reads it. So a disk
// that hangs holds up no reader. It is safe for concurrent use.
type Gauge struct {
	Dir string

	mu    sync.Mutex
	room  Room
	level Level
	busy  bool
	at    time.Time
}

// Read returns the last measurement.
func (g *Gauge) Read() (Level, Room) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.busy && time.Since(g.at) >= measureEvery {
		g.busy = true
		go g.measure()
	}
	return g.level, g.room
}

func (g *Gauge) measure() {
	level := Enough
	r, err := Measure(g.Dir)
	if err == nil && r.Low() {
		// Root may write where others may not, so only a write shows that there is no room.
		if level = Low; Lacking(tryWrite(g.Dir)) {
			level = None
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.room, g.level, g.busy, g.at = r, level, false, time.Now()
}

const zfsMagic = 0x2fc12fc1

// Measure describes the file system of a directory.
func Measure(dir string) (Room, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return Room{}, err
	}
	kind := uint32(s.Type)
	r := Room{
		Free: s.Bavail * uint64(s.Bsize), FewInodes: s.Files > 0 && s.Ffree < leastInodes,
		InMemory: kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC, CopyOnWrite: kind == unix.BTRFS_SUPER_MAGIC || kind == zfsMagic,
	}
	if r.InMemory && s.Blocks == 0 { // it has no limit
		r.Free = leastBytes
	}
	return r, nil
}

// tryWrite writes as much as a few entries of the log need. Its file has no name, so nothing stays.
func tryWrite(dir string) error {
	f, err := os.OpenFile(dir, os.O_WRONLY|unix.O_TMPFILE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, 64<<10))
	return errors.Join(err, f.Close())
}

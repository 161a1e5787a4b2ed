package local

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
)

// room is what a file system has left for users other than root, in bytes.
type room struct {
	free, size uint64
	noInodes   bool
}

// leastRoom is one segment of PostgreSQL's log. A server that fails to grow a file gives the part
// back, so a disk that stops it need not show zero.
const leastRoom = 16 << 20

func (r room) full() bool { return r.noInodes || r.low() && r.free < leastRoom }

// low reports less than a tenth. A file system that tells no size is never low.
func (r room) low() bool { return r.free < r.size/10 }

// FullDisk is the first of a server's directories in which it can't count on writing, or "".
func FullDisk(dirs []string) string { return first(dirs, room.full) }

// LowDisks reports the first of a server's directories whose disk is nearly full. The text has no
// amount, because it is published, and would change all the time.
func LowDisks(dirs []string) []database.Problem {
	dir := first(dirs, room.low)
	if dir == "" {
		return nil
	}
	return []database.Problem{{
		Code: problem.DiskLow, Text: fmt.Sprintf("the disk of %s is nearly full: less than a tenth is free", dir), Remedy: "free up space on that disk", Warns: true,
	}}
}

func first(dirs []string, is func(room) bool) string {
	i := slices.IndexFunc(dirs, func(dir string) bool {
		r, err := roomOf(dir)
		return err == nil && is(r)
	})
	if i < 0 {
		return ""
	}
	return dirs[i]
}

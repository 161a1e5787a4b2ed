package raftnode

import (
	"cmp"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/host/room"
)

const (
	tries = 10
	page  = 4096 // what the log writes at once
)

// TryDisk writes and syncs as the log does: pages, then the one that makes them count. The file that it writes to has no name
// (O_TMPFILE), so that nothing in the directory changes, whatever happens.
func TryDisk(dir string) (d Disk, err error) {
	r, err := room.Measure(dir)
	if err != nil {
		return d, fmt.Errorf("disk of %s: %w", dir, err)
	}
	d.Free, d.FewInodes, d.InMemory, d.Measured = r.Free, r.FewInodes, r.InMemory, true
	f, err := os.OpenFile(dir, os.O_RDWR|unix.O_TMPFILE, 0o600)
	if err != nil {
		return d, fmt.Errorf("create a file to test the disk of %s: %w", dir, err)
	}
	defer f.Close()
	write := func(at int64) error {
		_, err := f.WriteAt(make([]byte, page), at*page)
		return cmp.Or(err, unix.Fdatasync(int(f.Fd())))
	}
	for i := range int64(tries + 1) {
		began := time.Now()
		if err := cmp.Or(write(1), write(0)); err != nil {
			return d, fmt.Errorf("test the disk of %s: %w", dir, err)
		}
		if i > 0 { // the first one makes the file
			d.Commits = append(d.Commits, time.Since(began))
		}
	}
	return d, nil
}

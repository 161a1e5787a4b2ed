package room

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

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

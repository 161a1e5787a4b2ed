package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/internal/host/room"
)

// lacksRoom reports whether a transaction failed for lack of room, and can safely be repeated.
//
// bbolt grows the file, writes the new pages, syncs, writes the meta page, and syncs again. If growing
// or writing fails, the old meta page is in force and names none of the new pages, so bbolt rolls
// back. A failed sync is different, whatever its error: the kernel may drop the pages and yet show
// them to readers, so the file may seem to have a commit that the disk lacks.
func lacksRoom(err error) bool {
	if write, is := errors.AsType[*fs.PathError](err); is {
		return write.Op == "write" && room.Lacking(err)
	}
	text := err.Error() // bbolt keeps only the text of a failed ftruncate
	return strings.HasPrefix(text, "file resize error") &&
		(strings.HasSuffix(text, syscall.ENOSPC.Error()) || strings.HasSuffix(text, syscall.EDQUOT.Error()))
}

// snapshots begins no snapshot on a full disk. Raft tries again by itself, but it leaves a directory
// behind for each one that fails.
type snapshots struct {
	raft.SnapshotStore
	gauge *room.Gauge
}

// Create implements raft.SnapshotStore.
func (s snapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport) (raft.SnapshotSink, error) {
	if level, _ := s.gauge.Read(); level == room.None {
		return nil, syscall.ENOSPC
	}
	return s.SnapshotStore.Create(v, index, term, c, at, t)
}

// tidySnapshots removes unfinished snapshots. It also keeps the file that Raft creates and removes at
// each start, so that the next start needs no free inode. A failure of either does no harm.
func tidySnapshots(dir string) {
	unfinished, _ := filepath.Glob(filepath.Join(dir, "snapshots", "*.tmp"))
	for _, path := range unfinished {
		_ = os.RemoveAll(path)
	}
	_ = os.WriteFile(filepath.Join(dir, "snapshots", "permTest"), nil, 0o600)
}

package lineage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/solevip/solevip/arbiter/etcd"
	"github.com/solevip/solevip/internal/host/durable"
	"github.com/solevip/solevip/raftnode"
)

// What each backend keeps in a state directory. These names are released.
const (
	raftDir    = "raft"
	raftLog    = "raft/raft.db"
	etcdFile   = "etcd.json"
	remoteFile = "remote-ledger.json"
)

// trace is what a backend left in a state directory.
type trace struct {
	Place // Cluster and Prefix are "" where the trace doesn't say
	path  string
	used  time.Time
}

// may reports whether the trace may be of a place.
func (t trace) may(p Place) bool {
	return t.Place == p || t.Cluster == "" && t.Backend == p.Backend
}

// traces are what says where a node has been when there is no note. A trace that can't be read
// still names its backend, which then reports the damage.
func traces(dir string) []trace {
	var all []trace
	add := func(p Place, name, written string) {
		if info, err := os.Stat(filepath.Join(dir, written)); err == nil {
			all = append(all, trace{p, filepath.Join(dir, name), info.ModTime()})
		}
	}
	if cluster, err := raftnode.ClusterOf(dir); cluster != "" || err != nil {
		add(Place{Backend: Raft, Cluster: cluster}, raftDir, raftLog)
	}
	cluster, prefix := etcd.Remembered(dir)
	add(Place{Backend: Etcd, Cluster: cluster, Prefix: prefix}, etcdFile, etcdFile)
	add(Place{Backend: Remote}, remoteFile, remoteFile)
	return all
}

// HasTraces reports whether a backend has left anything of a ledger in a state directory.
func HasTraces(dir string) bool { return len(traces(dir)) > 0 }

// setAside moves files of a state directory into a new folder there, and returns its path; "" when
// none of them exists.
func setAside(dir string, names ...string) (string, error) {
	former, moved := filepath.Join(dir, "former-ledger-"+time.Now().UTC().Format("20060102T150405.000")), ""
	for _, name := range names {
		if _, err := os.Lstat(filepath.Join(dir, name)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := os.MkdirAll(former, 0o700); err != nil {
			return moved, fmt.Errorf("moving the previous ledger aside: %w", err)
		}
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(former, name)); err != nil {
			return moved, fmt.Errorf("moving the previous ledger aside: %w", err)
		}
		moved = former
	}
	if moved == "" {
		return "", nil
	}
	return moved, errors.Join(durable.SyncDir(former), durable.SyncDir(dir))
}

// Join makes a state directory belong to the ledger of a note, and says where the former ledger's
// files went. No backend may have the directory open.
func Join(dir string, next Note) (former string, err error) {
	if former, err = setAside(dir, raftDir, etcdFile, remoteFile); err != nil {
		return former, err
	}
	return former, next.Write(dir)
}

// JoinImported is [Join] for the node whose Raft disk an import has just made.
func JoinImported(dir string, next Note) error {
	if err := next.Write(dir); err != nil {
		return err
	}
	_, err := setAside(dir, etcdFile, remoteFile)
	return err
}

// Forget makes a state directory belong to no ledger. The era stays, so that a ledger which the node
// has left never passes for a descendant of a later one.
func Forget(dir string) (former string, err error) {
	was, _ := Read(dir) // a damaged note is forgotten whole
	return Join(dir, Note{Era: was.Era})
}

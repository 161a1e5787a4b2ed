// Package backlog knows the WAL files that a PostgreSQL server has yet to archive, and gets those
// into the archive that a move would leave out. It runs no statement: the caller runs the commands.
//
// With archive_mode = on a standby archives nothing, neither what it receives nor what it had left
// as the writer. So the writer records in its log where its backlog begins ([Mark]), and the next
// writer's archiver takes over from there ([Log.Inherit]). Files that only the former writer has are
// kept beside its data, and archived from there ([Late]).
package backlog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
)

// Log is a server's pg_wal.
type Log struct {
	Data    string // the data directory
	Segment uint64 // size of a file; only marks need it
}

func (l Log) path(name string) string { return filepath.Join(l.Data, "pg_wal", name) }

var needed = regexp.MustCompile(`^[0-9A-F]{8}([0-9A-F]{16}|\.history)$`)

// Needed reports whether a restore reads a file. It reads no .partial and no .backup.
func Needed(name string) bool { return needed.MatchString(name) }

func isHistory(name string) bool { return strings.HasSuffix(name, ".history") }

// Start is the place at which a segment begins. Other files have none.
func (l Log) Start(name string) (at uint64, is bool) {
	if !Needed(name) || isHistory(name) {
		return 0, false
	}
	high, _ := strconv.ParseUint(name[8:16], 16, 32)
	low, _ := strconv.ParseUint(name[16:], 16, 32)
	return high<<32 + low*l.Segment, true
}

// Ready are the files that wait for the archiver, oldest first.
func (l Log) Ready() (names []string) {
	entries, _ := confine.To(l.Data).ReadDir(l.path("archive_status"))
	for _, entry := range entries {
		if name, ready := strings.CutSuffix(entry.Name(), ".ready"); ready {
			names = append(names, name)
		}
	}
	return names
}

// MarkDone takes files off the archiver's list.
func (l Log) MarkDone(names ...string) (err error) {
	for _, name := range names {
		err = errors.Join(err, l.rename(name, ".ready", ".done"))
	}
	return err
}

// rename leaves a file without a status as it is: the next checkpoint marks that as ready.
func (l Log) rename(name, from, to string) error {
	status := l.path("archive_status/" + name)
	if err := local.OwnerOf(l.Data).Do(func() error { return os.Rename(status+from, status+to) }); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Mark says where a backlog begins: at the start of its oldest segment. Its lowest bit is set if a
// history file waits, too. Zero means that nothing is archived.
type Mark uint64

const withHistory Mark = 1

// From is the start of the oldest segment.
func (m Mark) From() uint64 { return uint64(m &^ withHistory) }

// Mark is that of a log which was flushed up to a place before the call.
func (l Log) Mark(flushed uint64) Mark {
	from, history := flushed-flushed%l.Segment, Mark(0)
	for _, name := range l.Ready() {
		if at, is := l.Start(name); is {
			from = min(from, at)
		} else if isHistory(name) {
			history = withHistory
		}
	}
	return Mark(from) | history
}

// Stretch is a part of the log that lies on one timeline.
type Stretch struct {
	History string // the name of its history file
	Begin   uint64
}

// Covers reports whether a backlog has a file of a log with these timelines.
func (l Log) Covers(m Mark, name string, timelines []Stretch) bool {
	if at, is := l.Start(name); is {
		return m != 0 && at >= m.From()
	}
	for _, t := range timelines {
		if t.History == name {
			return m&withHistory != 0 && t.Begin >= m.From()
		}
	}
	return false
}

// Inherit puts the former writer's backlog on this server's list, before that opens at a place.
// name is the segment that has a place. It returns the part that this server still has.
func (l Log) Inherit(m Mark, end uint64, timelines []Stretch, name func(at uint64) string) (has Mark, err error) {
	from := end - end%l.Segment // the server archives this one itself
	for ; m != 0 && from > m.From(); from -= l.Segment {
		file := name(from - l.Segment)
		if _, missing := os.Lstat(l.path(file)); missing != nil {
			break
		}
		err = errors.Join(err, l.rename(file, ".done", ".ready"))
	}
	has = Mark(from) | m&withHistory
	for _, t := range timelines {
		if l.Covers(has, t.History, timelines) {
			err = errors.Join(err, l.rename(t.History, ".done", ".ready"))
		}
	}
	return has, err
}

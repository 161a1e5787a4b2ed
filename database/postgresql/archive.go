package postgresql

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database/local"
)

const (
	// archiveTime is how long a former writer tries to archive its files before it keeps them instead.
	archiveTime = 5 * time.Second
	// commandTime bounds one run of archive_command or restore_command.
	commandTime = 20 * time.Second

	errProgramFailed = "38000"
)

// runInServer runs archive_command or restore_command for one file, and reports whether it
// succeeded. The server runs it, so it has the user, the directory and the environment that it
// expects, and a time-out ends it with its children.
func (s *Server) runInServer(ctx context.Context, command, name, path string) (bool, error) {
	if command == "" {
		return false, nil
	}
	c, err := s.connect(ctx, "postgres")
	if err != nil {
		return false, err
	}
	defer c.drop()
	limit := commandTime
	if deadline, limited := ctx.Deadline(); limited {
		limit = min(limit, time.Until(deadline))
	}
	// With %r of zeros, a command that also cleans the archive removes nothing.
	command = strings.NewReplacer("%%", "%", "%f", name, "%p", path, "%r", strings.Repeat("0", 24)).Replace(command)
	err = c.do(ctx, fmt.Sprintf("SET statement_timeout = %d", max(1, limit.Milliseconds())), "COPY (SELECT 1 LIMIT 0) TO PROGRAM "+quote(command))
	if is(err, errProgramFailed) { // its text has the command, and that may have a secret
		return false, nil
	}
	return err == nil, err
}

// readyFiles are the files that the server has yet to archive, oldest first.
func (s *Server) readyFiles() (names []string) {
	entries, _ := os.ReadDir(s.walFile("archive_status"))
	for _, entry := range entries {
		if name, ready := strings.CutSuffix(entry.Name(), ".ready"); ready {
			names = append(names, name)
		}
	}
	return names
}

func (s *Server) markArchived(names ...string) (err error) {
	for _, name := range names {
		status := s.walFile("archive_status/" + name)
		err = errors.Join(err, os.Rename(status+".ready", status+".done"))
	}
	return err
}

// owed are the ready files that are a part of the writer's log, too. The writer received them as a
// standby, so it never archives them.
func (l logs) owed() (names []string) {
	for _, name := range l.s.readyFiles() {
		var end lsn // of a whole segment; other files need only their timeline
		if len(name) == 24 {
			high, _ := strconv.ParseUint(name[8:16], 16, 32)
			low, _ := strconv.ParseUint(name[16:], 16, 32)
			end = lsn(high<<32) + lsn(low+1)*l.segment
		}
		if _, err := os.Stat(l.s.walFile(name)); err == nil && l.theirs.reaches(timelineOf(name), end) {
			names = append(names, name)
		}
	}
	return names
}

// finishArchiving closes the gap that a former writer leaves in the archive: as a standby it archives
// nothing, and deletes such files in the end. What it can't archive is kept beside the data. A
// failure keeps no server from following, since the writer has these commits.
func (l logs) finishArchiving(ctx context.Context) error {
	owed := l.owed()
	if len(owed) == 0 {
		return nil
	}
	set, err := l.here.row(ctx, `SELECT current_setting('archive_mode') AS mode,
		CASE WHEN coalesce(current_setting('archive_library', true), '') = '' THEN current_setting('archive_command') END AS command`)
	if err != nil || set["mode"] != "on" { // with "always" a standby archives
		return err
	}
	brief, cancel := context.WithTimeout(ctx, archiveTime)
	defer cancel()
	owed = slices.DeleteFunc(owed, func(name string) bool {
		return brief.Err() == nil && l.archive(brief, set["command"], name) && l.s.markArchived(name) == nil
	})
	if len(owed) == 0 {
		return nil
	}
	log := l.s.o.Log.With("first", owed[0], "files", len(owed))
	path, err := l.keepUnarchived(ctx, owed)
	if err != nil {
		log.Error("the WAL archive has a gap: these files were neither archived nor kept; take a new base backup", "err", err)
		return nil
	}
	log.Warn("WAL files not archived, so they are kept; archive them by hand, or take a new base backup", "kept", path)
	return l.s.markArchived(owed...)
}

// archive reports whether the archive has a file now. A crash may have come just after it was
// archived, and most commands refuse to do that twice.
func (l logs) archive(ctx context.Context, command, name string) bool {
	if ok, err := l.s.runInServer(ctx, command, name, "pg_wal/"+name); ok || err != nil {
		return ok
	}
	c, err := l.s.session(ctx) // a time-out closes the connection that it meets
	if err != nil {
		return false
	}
	defer c.Close()
	path, err := l.s.fetch(ctx, c, name)
	if err != nil {
		return false
	}
	defer os.Remove(path)
	archived, err1 := os.ReadFile(path)
	own, err2 := os.ReadFile(l.s.walFile(name))
	return errors.Join(err1, err2) == nil && bytes.Equal(archived, own)
}

func (l logs) keepUnarchived(ctx context.Context, names []string) (string, error) {
	ctx, cancel := withoutDeadline(ctx)
	defer cancel()
	files := []keptFile{{name: "README.txt", write: func(to io.Writer) error {
		_, err := io.WriteString(to, "This server was the writer, and could not archive these WAL files. The present writer has their commits.\n"+
			"Without them the archive has a gap, which no restore can pass. Archive them by hand, or take a new base backup.\n")
		return err
	}}}
	for _, name := range names {
		files = append(files, l.copyOf(l.s.walFile(name)))
	}
	return l.s.keep(ctx, names[len(names)-1]+local.NotArchived, files)
}

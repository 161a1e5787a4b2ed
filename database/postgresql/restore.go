package postgresql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
)

// noArchive takes the place of restore_command until the server was compared with the writer. A
// server that starts with an archive goes to the newest timeline there. If its own log went another
// way, it doesn't start, or applies foreign records, or drops commits that only it has.
//
// The line is in the settings file only during a start, a comparison or a take-over, so that no
// backup of a working server gets it. It is recognised by its value, because ALTER SYSTEM drops
// comments.
const noArchive = "exit 1 # solevip: not compared with the writer yet"

// guardStart keeps the next start away from the archive, and from timelines that the data can't be
// on. Data that aren't consistent yet have just come from the writer, and may need the archive.
func (s *Server) guardStart(ctx context.Context) error {
	if err := s.writeGuard(false); err != nil { // a start that failed may have left it
		return err
	}
	c, err := s.control(ctx)
	if err != nil || c.restoring {
		return err
	}
	_, foreign, err := s.laterTimelines(c)
	for _, id := range foreign {
		err = errors.Join(err, os.Remove(s.walFile(id.historyFile())))
	}
	if len(foreign) == 0 && !s.reloadsRestoreCommand() { // only a rewind's restart would end the guard
		return err
	}
	command, unknown := s.output(ctx, "postgres", append([]string{"-C", "restore_command"}, s.whereSettingsAre()...)...)
	return errors.Join(err, s.writeGuard(unknown != nil || strings.TrimSpace(command) != ""))
}

// reloadsRestoreCommand reports whether the server takes another one without a restart: from 14 on.
func (s *Server) reloadsRestoreCommand() bool {
	version, _ := os.ReadFile(s.file("PG_VERSION"))
	return string(version) != "13\n"
}

// writeGuard adds or removes the line with [noArchive]. The last line for a setting counts.
func (s *Server) writeGuard(on bool) error {
	text, err := os.ReadFile(s.file(settingsFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !on && !strings.Contains(string(text), noArchive) {
		return nil
	}
	var out strings.Builder
	for line := range strings.Lines(string(text)) {
		if !strings.Contains(line, noArchive) {
			out.WriteString(strings.TrimSuffix(line, "\n") + "\n")
		}
	}
	if on {
		out.WriteString("restore_command = " + quote(noArchive) + "\n")
	}
	return s.write(settingsFile, out.String())
}

// pauseArchive keeps a running server away from the archive, so that its log stays as it is. The line
// stays until [session.resumeArchive]: each process reads the file for itself, when it gets to it.
func (c *session) pauseArchive(ctx context.Context) error {
	r, err := c.row(ctx, "SELECT current_setting('restore_command') AS now")
	if err != nil || r["now"] == "" || !c.s.reloadsRestoreCommand() {
		return err
	}
	if err := c.s.writeGuard(true); err != nil {
		return err
	}
	return c.reload(ctx)
}

// resumeArchive brings the operator's restore_command back.
func (c *session) resumeArchive(ctx context.Context) error {
	if err := c.s.writeGuard(false); err != nil {
		return err
	}
	r, err := c.row(ctx, "SELECT current_setting('restore_command') AS now")
	if err != nil || r["now"] != noArchive {
		return err
	}
	return c.reload(ctx)
}

// archivePaused reports a server that may read from the archive again, and doesn't yet. A standby
// that streams right after its start is never compared: it has applied all of its own log by then.
func (s *Server) archivePaused(f facts) []database.Problem {
	if f.set["restore_command"] != noArchive || !s.reloadsRestoreCommand() || f.standby() && f.receiver["status"] != "streaming" {
		return nil
	}
	return []database.Problem{{Code: problem.BeingMended, Text: "restore_command is still off; solevip switches it on again", Mendable: true}}
}

// restoreCommand is the operator's, whether it is in force or not.
func (c *session) restoreCommand(ctx context.Context) (string, error) {
	r, err := c.row(ctx, "SELECT setting FROM pg_file_settings WHERE lower(name) = 'restore_command' AND setting <> "+quote(noArchive)+" ORDER BY seqno DESC LIMIT 1")
	return r["setting"], err
}

var errNotArchived = errors.New("restore_command doesn't find the file")

// fetch gets a file from the archive, under a name that the server ignores. The caller removes it.
func (s *Server) fetch(ctx context.Context, c *session, name string) (path string, err error) {
	command, err := c.restoreCommand(ctx)
	if err != nil {
		return "", err
	}
	const fetched = "pg_wal/solevip-fetched"
	path = s.file(fetched)
	if err := os.RemoveAll(path); err != nil {
		return "", err
	}
	if ok, err := s.runInServer(ctx, command, name, fetched); err != nil {
		return "", fmt.Errorf("fetch %s from the archive: %w", name, err)
	} else if _, missing := os.Stat(path); !ok || missing != nil {
		return "", errNotArchived
	}
	return path, nil
}

// factsAtRest asks again while a standby with an archive is between two rests: it runs
// restore_command about twice a second, also when it has applied everything.
func (c *session) factsAtRest(ctx context.Context) (f facts, err error) {
	since := time.Now()
	err = until(ctx, func() (bool, error) {
		f, err = c.facts(ctx)
		return err != nil || !f.standby() || f.set["restore_command"] == "" || f.settled() || time.Since(since) > 3*time.Second, err
	})
	return f, err
}

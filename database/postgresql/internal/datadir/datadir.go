// Package datadir reads and writes the files in and beside PostgreSQL's data directory, with the
// rights of their owner. That includes solevip's own note, password and marker files. It neither
// connects to the server nor runs a program.
package datadir

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/postgresql/internal/backlog"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/database/postgresql/internal/waldump"
)

// These files are in the data directory.
const (
	SettingsFile = "postgresql.auto.conf" // what ALTER SYSTEM writes
	StandbyFile  = "standby.signal"       // with it the server starts as a standby
	RecoveryFile = "recovery.signal"      // an operator asks for a recovery from the archive
	ControlFile  = "global/pg_control"
	PIDFile      = "postmaster.pid"
	NoteFile     = "solevip.json"
)

// Dir is the path of a data directory.
type Dir string

// Path returns the path of a file in the data directory.
func (d Dir) Path(name string) string { return filepath.Join(string(d), name) }

// WALPath returns the path of a file in pg_wal.
func (d Dir) WALPath(name string) string { return filepath.Join(string(d), "pg_wal", name) }

// Owner returns the user with whose rights the server's files are read and written.
func (d Dir) Owner() confine.User { return confine.To(string(d)) }

// Read reads a file in the data directory.
func (d Dir) Read(name string) ([]byte, error) { return d.Owner().ReadFile(d.Path(name)) }

// Write replaces a file in the data directory.
func (d Dir) Write(name, text string) error {
	return d.Owner().WriteFile(d.Path(name), []byte(text))
}

// Remove removes a file in the data directory. One that isn't there is no error.
func (d Dir) Remove(name string) error { return d.Owner().Remove(d.Path(name)) }

// StartsAsStandby reports whether standby.signal exists.
func (d Dir) StartsAsStandby() bool {
	_, err := os.Stat(d.Path(StandbyFile))
	return err == nil
}

// StartedAs identifies the running postmaster by its PID, data directory and start time.
func (d Dir) StartedAs() string {
	text, _ := d.Read(PIDFile)
	lines := strings.SplitAfterN(string(text), "\n", 4)
	return strings.Join(lines[:min(len(lines), 3)], "")
}

// ReloadsRestoreCommand reports whether restore_command can change without a restart, as it can
// from version 14 on.
func (d Dir) ReloadsRestoreCommand() bool { return d.Major() != 13 }

// Major returns the major version of the data, or 0 if that can't be read.
func (d Dir) Major() int {
	text, _ := d.Read("PG_VERSION")
	major, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return major
}

// RewindDir returns the directory beside the data that exists during a rewind. It holds this
// server's own configuration files and keys.
func (d Dir) RewindDir() string { return strings.TrimSuffix(string(d), "/") + "-solevip-rewind" }

// RewindUnfinished reports whether a rewind has begun and not ended. No server may start with such
// data.
func (d Dir) RewindUnfinished() bool {
	_, err := os.Stat(d.RewindDir())
	return err == nil
}

// RemoveRewindDir removes [Dir.RewindDir], if it exists.
func (d Dir) RemoveRewindDir() error { return d.Owner().Beside().RemoveAll(d.RewindDir()) }

// RemoveStaleLocks deletes the lock files of a postmaster that is a zombie. A new server would take
// that process for alive, and refuse to start.
func (d Dir) RemoveStaleLocks(socket string) error {
	for _, path := range []string{d.Path(PIDFile), socket + ".lock"} {
		text, err := d.Owner().ReadFile(path)
		if err != nil {
			continue
		}
		first, _, _ := strings.Cut(string(text), "\n")
		if id, _ := strconv.Atoi(first); gauge.StatOf(id).State != "Z" {
			continue // the server handles all other cases itself
		}
		if err := d.Owner().Remove(path); err != nil {
			return err
		}
	}
	return nil
}

// History reads one of this server's history files. The first timeline has none.
func (d Dir) History(of wal.Timeline) (wal.History, error) {
	text, err := d.Owner().ReadFile(d.WALPath(of.HistoryFile()))
	if err != nil && of != 1 {
		return nil, err
	}
	return wal.ParseHistory(of, string(text))
}

// LaterTimelines sorts the history files of later timelines by whether the data may be on them. The
// others are foreign: they came from an archive or from another server.
func (d Dir) LaterTimelines(c wal.Control) (own, foreign []wal.Timeline, err error) {
	files, err := d.Owner().ReadDir(d.WALPath(""))
	if err != nil {
		return nil, nil, err
	}
	for _, file := range files {
		id := wal.TimelineOf(file.Name())
		if id <= c.Timeline() || file.Name() != id.HistoryFile() {
			continue
		}
		h, err := d.History(id)
		switch {
		case err != nil:
			return nil, nil, err
		case c.MayBeOn(h):
			own = append(own, id)
		default:
			foreign = append(foreign, id)
		}
	}
	return own, foreign, nil
}

// HasBackupWAL reports whether a backup came with its WAL, from the first segment on and without a
// gap. A copy does, and most rewinds do. The primary has the rest.
func (d Dir) HasBackupWAL(c wal.Control) bool {
	label, _ := d.Read("backup_label")
	first, _, _ := strings.Cut(waldump.WordAfter(string(label), "(file"), ")")
	info, err1 := os.Lstat(d.WALPath(first))
	h, err2 := d.History(c.Timeline())
	if err1 != nil || err2 != nil || info.Size() == 0 {
		return false
	}
	segment := wal.LSN(info.Size())
	start, is := backlog.Log{Segment: uint64(segment)}.Start(first)
	for at, ended := wal.LSN(start), false; is && at < c.Minimum.End; at += segment {
		_, missing := os.Lstat(d.WALPath(h.SegmentFile(at, segment)))
		is, ended = missing != nil || !ended, missing != nil
	}
	return is
}

// The server ignores the contents of its signal files, so solevip marks them.
const (
	// OwnRecovery is in a [RecoveryFile] that solevip has written.
	OwnRecovery = "solevip: new timeline\n"
	// OperatorRecovery is in a [StandbyFile] that has replaced the operator's [RecoveryFile]. The
	// server removes that file when the recovery ends.
	OperatorRecovery = "solevip: recovery from a backup\n"
)

// RecoveryRequested reports whether an operator has created [RecoveryFile]. The server may leave
// that file behind, so it doesn't count if solevip has managed the data since.
func (d Dir) RecoveryRequested() bool {
	signal, err := os.Lstat(d.Path(RecoveryFile))
	if err != nil {
		return false
	}
	text, _ := d.Read(RecoveryFile)
	note, err := os.Lstat(d.Path(NoteFile))
	_, own := d.readNote()
	return string(text) != OwnRecovery && !(own && err == nil && note.ModTime().After(signal.ModTime()))
}

// Recovering reports whether an operator's recovery has begun, or restored files ask for one. A
// stray [RecoveryFile] among the present data counts only from the next start on.
func (d Dir) Recovering() bool {
	text, _ := d.Read(StandbyFile)
	_, own := d.readNote()
	_, unlabelled := os.Lstat(d.Path("backup_label"))
	return string(text) == OperatorRecovery || (!own || unlabelled == nil) && d.RecoveryRequested()
}

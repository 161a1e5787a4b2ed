// Package autoconf edits postgresql.auto.conf, the file of ALTER SYSTEM, whether the server runs or
// not. It also defines the temporary lines by which solevip overrides the operator's settings. It
// does not make the server read the file.
package autoconf

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// Setting is a parameter with its value. An empty value is written as such.
type Setting struct{ Name, Value string }

// Set returns the setting of a parameter to a value.
func Set(name, value string) Setting { return Setting{name, value} }

// Line returns the setting as ALTER SYSTEM writes it.
func (set Setting) Line() string { return set.Name + " = " + pgsql.Quote(set.Value) }

// File is the postgresql.auto.conf of one server.
type File struct{ dir datadir.Dir }

// In returns the file in a data directory.
func In(dir datadir.Dir) File { return File{dir} }

// LineFor returns the last line that mentions a parameter, or "".
func (f File) LineFor(name string) (last string, err error) {
	text, err := f.dir.Read(datadir.SettingsFile)
	for line := range strings.Lines(string(text)) {
		if strings.Contains(strings.ToLower(line), name) {
			last = strings.TrimSpace(line)
		}
	}
	return last, err
}

// Configure does for a stopped server what ALTER SYSTEM does for a running one.
func (f File) Configure(change ...Setting) error {
	text, err := f.dir.Read(datadir.SettingsFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return f.dir.Write(datadir.SettingsFile, configured(string(text), change))
}

func configured(text string, change []Setting) string {
	text = Without(text, func(line string) bool {
		return slices.ContainsFunc(change, func(c Setting) bool { return strings.EqualFold(nameIn(line), c.Name) })
	})
	for _, c := range change {
		text += c.Line() + "\n"
	}
	return text
}

// Without removes some lines from the file's text. It ends each line with a newline first.
func Without(text string, drop func(line string) bool) (rest string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSuffix(line, "\n") + "\n"; !drop(line) {
			rest += line
		}
	}
	return rest
}

func nameIn(line string) string {
	name, _, _ := strings.Cut(line, "=")
	return strings.ToLower(strings.TrimSpace(name))
}

// Snapshot returns a function that puts the named settings back as they are now. It works while the
// server is down.
func (f File) Snapshot(names []string) func(context.Context) error {
	lines := func(named bool) (string, error) {
		text, err := f.dir.Read(datadir.SettingsFile)
		if errors.Is(err, fs.ErrNotExist) {
			return "", nil
		}
		return Without(string(text), func(line string) bool { return slices.Contains(names, nameIn(line)) != named }), err
	}
	before, unread := lines(true)
	return func(context.Context) error {
		others, err := lines(false)
		if err := errors.Join(unread, err); err != nil {
			return err
		}
		return f.dir.Write(datadir.SettingsFile, others+before)
	}
}

// Override adds or removes a line that overrides the operator's. The last line for a setting
// counts.
func (f File) Override(set Setting, on bool) error {
	text, err := f.dir.Read(datadir.SettingsFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	own := set.Line() + "\n"
	if !on && !strings.Contains(string(text), own) {
		return nil
	}
	rest := Without(string(text), func(line string) bool { return line == own })
	if on {
		rest += own
	}
	return f.dir.Write(datadir.SettingsFile, rest)
}

// NoArchive replaces restore_command until the server has been compared with the primary. A server
// that starts with an archive follows the newest timeline there. If its own WAL diverged, it fails
// to start, applies foreign records, or drops commits that only it has.
//
// The line is in the file only during a start, a comparison or a promotion, so that no backup of a
// working server gets it. It is recognised by its value, because ALTER SYSTEM drops comments.
const NoArchive = "exit 1 # solevip: not compared with the writer yet"

// BlockArchive adds or removes the line with [NoArchive].
func (f File) BlockArchive(on bool) error {
	return f.Override(Setting{"restore_command", NoArchive}, on)
}

// NoDelay overrides the operator's apply delay while a standby without a primary applies all of its
// WAL. The odd spelling distinguishes it from an operator's value.
var NoDelay = Setting{"recovery_min_apply_delay", "0.000us"}

// Feedback makes the primary keep the catalog rows that a standby's copies of logical slots need. The
// odd spelling distinguishes it from an operator's value.
var Feedback = Setting{"hot_standby_feedback", "oN"}

// Has reports whether the last line for a parameter is this one.
func (f File) Has(set Setting) bool {
	line, _ := f.LineFor(set.Name)
	return line == set.Line()
}

// DrainValue is the value of default_transaction_read_only while a switchover drains the server.
// The odd spelling distinguishes it from an operator's value.
const DrainValue = "tRuE"

// Draining reports whether a drain has begun and was not undone.
func (f File) Draining() bool {
	text, _ := f.dir.Read(datadir.SettingsFile)
	return strings.Contains(string(text), "default_transaction_read_only = "+pgsql.Quote(DrainValue))
}

// NoTarget are the defaults with which a standby replays all WAL.
var NoTarget = []Setting{
	{"recovery_target", ""}, {"recovery_target_lsn", ""}, {"recovery_target_name", ""},
	{"recovery_target_time", ""}, {"recovery_target_xid", ""}, {"recovery_target_timeline", "latest"},
}

// PauseAtTarget makes the server replay only the operator's archive, and stay read-only at the
// target. It removes the lines by which solevip may have overridden an earlier target.
func (f File) PauseAtTarget() error {
	if err := f.Configure(Set("primary_conninfo", ""), Set("primary_slot_name", ""), Set("recovery_target_action", "pause")); err != nil {
		return err
	}
	return f.remove(func(line string) bool {
		return slices.ContainsFunc(NoTarget, func(s Setting) bool { return line == s.Line()+"\n" })
	})
}

// RemoveTarget removes the recovery target and its options.
func (f File) RemoveTarget() error {
	return f.remove(func(line string) bool { return strings.HasPrefix(nameIn(line), "recovery_target") })
}

func (f File) remove(drop func(line string) bool) error {
	text, err := f.dir.Read(datadir.SettingsFile)
	if err != nil {
		return err
	}
	return f.dir.Write(datadir.SettingsFile, Without(string(text), drop))
}

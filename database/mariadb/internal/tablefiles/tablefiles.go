// Package tablefiles fits mariadb-backup to the limit of open files, however many tables there are.
package tablefiles

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/internal/confine"
)

// Spare is how many files mariadb-backup may need beside those of InnoDB's tables.
const Spare = 256

// ReadLimit returns the most files that a program of this process may ask to have open.
func ReadLimit() uint64 {
	var l syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) // it fails only for an unknown resource
	return l.Max
}

// RaiseLimit is the option without which mariadb-backup keeps the soft limit, 1,024 under systemd.
func RaiseLimit(limit uint64) string { return fmt.Sprint("--open-files-limit=", limit) }

// Files fits one base backup to the limit of open files.
//
// mariadb-backup opens the files of all tables at its start, so that a DDL statement can't take one
// away or put another in its place. If the limit forbids that, it must open each by name when its turn
// comes. Such a backup is only good if every name has kept its file, and every file was opened.
type Files struct {
	data    string
	limit   uint64
	count   uint64
	changed map[string]time.Time // of each directory with tables; creating, renaming or deleting a file sets it
	skipped atomic.Bool
}

// List notes the tables in a data directory, just before a backup.
func List(data string, limit uint64) (*Files, error) {
	t := &Files{data: data, limit: limit, changed: map[string]time.Time{}}
	return t, t.inData(func(dir fs.FS) error {
		schemas, err := fs.ReadDir(dir, ".")
		for _, schema := range schemas {
			t.addSchema(dir, schema.Name())
		}
		return err
	})
}

func (t *Files) inData(read func(fs.FS) error) error {
	return confine.To(t.data).Do(func() error { return read(os.DirFS(t.data)) })
}

// addSchema skips what the server's user can't list, because the server has no tables there.
func (t *Files) addSchema(dir fs.FS, name string) {
	info, err := fs.Stat(dir, name)
	if err != nil || !info.IsDir() {
		return
	}
	files, _ := fs.ReadDir(dir, name)
	for _, file := range files {
		if strings.HasSuffix(file.Name(), ".ibd") || strings.HasSuffix(file.Name(), ".isl") {
			t.count++
			t.changed[name] = info.ModTime()
		}
	}
}

func (t *Files) fitLimit() bool { return t.count+Spare <= t.limit }

// Options returns those for mariadb-backup.
func (t *Files) Options() []string {
	if t.fitLimit() {
		return []string{RaiseLimit(t.limit)}
	}
	return []string{RaiseLimit(t.limit), "--close-files"}
}

// tableSkipped matches the line after which mariadb-backup goes on without a table, and succeeds.
var tableSkipped = regexp.MustCompile(`error: cannot (open tablespace|fstat) `)

// NoteOutput takes each line of mariadb-backup.
func (t *Files) NoteOutput(line string) {
	if !t.fitLimit() && tableSkipped.MatchString(line) {
		t.skipped.Store(true)
	}
}

// CheckBackup fails if the finished backup may lack a table, or have one under another's name.
func (t *Files) CheckBackup() error {
	if t.fitLimit() {
		return nil
	}
	advice := fmt.Sprintf("the primary's daemon may open only %d files, too few to hold %d tables open; "+
		"try again, or set LimitNOFILE=%d for solevip there", t.limit, t.count, 2*t.count+Spare)
	if t.skipped.Load() {
		return fmt.Errorf("a table's file could not be opened: %s", advice)
	}
	return t.inData(func(dir fs.FS) error {
		for schema, changed := range t.changed {
			if info, err := fs.Stat(dir, schema); err != nil || !info.ModTime().Equal(changed) {
				return fmt.Errorf("tables were created, altered or dropped meanwhile: %s", advice)
			}
		}
		return nil
	})
}

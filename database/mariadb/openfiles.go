package mariadb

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

// spareFiles is how many files mariadb-backup may need beside those of InnoDB's tables.
const spareFiles = 256

// readFileLimit returns the most files that a program of this process may ask to have open.
func readFileLimit() uint64 {
	var l syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) // it fails only for an unknown resource
	return l.Max
}

// raiseFileLimit is the option without which mariadb-backup keeps the soft limit, 1,024 under systemd.
func raiseFileLimit(limit uint64) string { return fmt.Sprint("--open-files-limit=", limit) }

// tableFiles fits one base backup to the limit of open files.
//
// mariadb-backup opens the files of all tables at its start, so that a DDL statement can't take one
// away or put another in its place. If the limit forbids that, it must open each by name when its turn
// comes. Such a backup is only good if every name has kept its file, and every file was opened.
type tableFiles struct {
	data    string
	limit   uint64
	count   uint64
	changed map[string]time.Time // of each directory with tables; creating, renaming or deleting a file sets it
	skipped atomic.Bool
}

func listTableFiles(data string, limit uint64) (*tableFiles, error) {
	t := &tableFiles{data: data, limit: limit, changed: map[string]time.Time{}}
	return t, t.inData(func(dir fs.FS) error {
		schemas, err := fs.ReadDir(dir, ".")
		for _, schema := range schemas {
			t.addSchema(dir, schema.Name())
		}
		return err
	})
}

func (t *tableFiles) inData(read func(fs.FS) error) error {
	return confine.To(t.data).Do(func() error { return read(os.DirFS(t.data)) })
}

// addSchema skips what the server's user can't list, because the server has no tables there.
func (t *tableFiles) addSchema(dir fs.FS, name string) {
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

func (t *tableFiles) fitLimit() bool { return t.count+spareFiles <= t.limit }

// options returns those for mariadb-backup.
func (t *tableFiles) options() []string {
	if t.fitLimit() {
		return []string{raiseFileLimit(t.limit)}
	}
	return []string{raiseFileLimit(t.limit), "--close-files"}
}

// tableSkipped matches the line after which mariadb-backup goes on without a table, and succeeds.
var tableSkipped = regexp.MustCompile(`error: cannot (open tablespace|fstat) `)

// noteOutput takes each line of mariadb-backup.
func (t *tableFiles) noteOutput(line string) {
	if !t.fitLimit() && tableSkipped.MatchString(line) {
		t.skipped.Store(true)
	}
}

// checkBackup fails if the finished backup may lack a table, or have one under another's name.
func (t *tableFiles) checkBackup() error {
	if t.fitLimit() {
		return nil
	}
	advice := fmt.Sprintf("the primary's daemon may open only %d files, too few to hold %d tables open; "+
		"try again, or set LimitNOFILE=%d for solevip there", t.limit, t.count, 2*t.count+spareFiles)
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

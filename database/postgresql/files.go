package postgresql

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// Files in the data directory.
const (
	settingsFile = "postgresql.auto.conf" // what ALTER SYSTEM writes
	standbyFile  = "standby.signal"       // with it the server starts as a standby
	controlFile  = "global/pg_control"
	pidFile      = "postmaster.pid"
	noteFile     = "solevip.json"
)

func (s *Server) file(name string) string { return filepath.Join(s.o.Data, name) }

// user has the rights with which the server's files are read and written.
func (s *Server) user() local.User { return local.OwnerOf(s.o.Data) }

// read reads a file among the data.
func (s *Server) read(name string) ([]byte, error) { return s.user().ReadFile(s.file(name)) }

// write puts a file of the server's own among its data.
func (s *Server) write(name, text string) error {
	return s.user().WriteFile(s.file(name), []byte(text))
}

// setting is a parameter with its value; an empty value is written as such.
type setting struct{ name, value string }

// line is the setting as ALTER SYSTEM writes it.
func (set setting) line() string { return set.name + " = " + pgsql.Quote(set.value) }

// lineFor is the last line of the settings file that mentions a parameter, or "".
func (s *Server) lineFor(name string) (last string, err error) {
	text, err := s.read(settingsFile)
	for line := range strings.Lines(string(text)) {
		if strings.Contains(strings.ToLower(line), name) {
			last = strings.TrimSpace(line)
		}
	}
	return last, err
}

// configure does for a server that is down what ALTER SYSTEM does for one that runs.
func (s *Server) configure(change ...setting) error {
	text, err := s.read(settingsFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return s.write(settingsFile, configured(string(text), change))
}

func configured(text string, change []setting) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		name, _, _ := strings.Cut(line, "=")
		keep := true
		for _, c := range change {
			keep = keep && !strings.EqualFold(strings.TrimSpace(name), c.name)
		}
		if keep {
			out.WriteString(strings.TrimSuffix(line, "\n") + "\n")
		}
	}
	for _, c := range change {
		out.WriteString(c.line() + "\n")
	}
	return out.String()
}

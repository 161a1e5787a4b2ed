package postgresql

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/local"
)

// find fills in where Debian's packages and those of the PostgreSQL project have things.
func (o *Options) find() error {
	if o.Data == "" {
		if o.Data = dataOf(o.Unit); o.Data == "" {
			return errors.New("there is no PostgreSQL server in the usual places, or more than one: write its data directory and its unit")
		}
	}
	o.Unit = cmp.Or(o.Unit, unitOf(o.Data))
	o.Socket = cmp.Or(o.Socket, "/run/postgresql")
	o.Port = cmp.Or(o.Port, 5432)
	return nil
}

// dataOf finds the data directory of a unit, or the only one that there is.
func dataOf(unit string) string {
	unit = strings.TrimSuffix(unit, ".service")
	if version, name, is := strings.Cut(strings.TrimPrefix(unit, "postgresql@"), "-"); is && strings.HasPrefix(unit, "postgresql@") {
		return filepath.Join("/var/lib/postgresql", version, name)
	}
	if version, is := strings.CutPrefix(unit, "postgresql-"); is {
		return filepath.Join("/var/lib/pgsql", version, "data")
	}
	return onlyData("/var/lib/postgresql/*/*", "/var/lib/pgsql/data", "/var/lib/pgsql/*/data")
}

// onlyData is the one data directory that matches a pattern, or "". Old data that were kept beside
// it belong to no server. Where none has data, as after a new disk, the only directory waits for a copy.
func onlyData(patterns ...string) string {
	var all, found []string
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(pattern)
		for _, dir := range slices.DeleteFunc(paths, local.IsOldData) {
			if info, err := os.Stat(dir); err != nil || !info.IsDir() || strings.Contains(dir, "/.") { // the owner's home has .ssh and the like
				continue
			}
			if all = append(all, dir); hasData(dir) {
				found = append(found, dir)
			}
		}
	}
	if len(found) == 0 {
		found = all
	}
	if len(found) != 1 {
		return ""
	}
	return found[0]
}

func hasData(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, "PG_VERSION"))
	return err == nil
}

// unitOf is the unit of a data directory in one of the usual places.
func unitOf(data string) string {
	parts := strings.Split(strings.Trim(data, "/"), "/")
	switch {
	case strings.HasPrefix(data, "/var/lib/postgresql/") && len(parts) == 5:
		return "postgresql@" + parts[3] + "-" + parts[4] + ".service"
	case strings.HasPrefix(data, "/var/lib/pgsql/") && len(parts) == 5:
		return "postgresql-" + parts[3] + ".service"
	}
	return "postgresql.service"
}

// programs is the directory of pg_rewind and the others. They must be of the server's version, so
// those beside the program that last ran these data come first. A new copy doesn't name that
// program, so it is remembered.
func (s *Server) programs() string {
	if s.o.Programs != "" {
		return s.o.Programs
	}
	text, _ := s.read("PG_VERSION")
	version := strings.TrimSpace(string(text))
	started, _ := s.read("postmaster.opts") // the program, then its quoted arguments
	program, _, _ := strings.Cut(strings.TrimSpace(string(started)), ` "`)
	if _, err := os.Stat(filepath.Join(filepath.Dir(program), "pg_rewind")); err == nil && filepath.IsAbs(program) {
		s.programDirs.Store(version, filepath.Dir(program))
		return filepath.Dir(program)
	}
	if dir, known := s.programDirs.Load(version); known {
		return dir.(string)
	}
	return programsOf(version)
}

func programsOf(version string) string {
	for _, dir := range []string{"/usr/lib/postgresql/" + version + "/bin", "/usr/pgsql-" + version + "/bin"} {
		if _, err := os.Stat(dir + "/postgres"); err == nil {
			return dir
		}
	}
	if path, err := exec.LookPath("pg_rewind"); err == nil {
		return filepath.Dir(path)
	}
	return "/usr/bin"
}

// Package install knows how PostgreSQL is installed on this node: where the packages put its data,
// its unit and its programs. It runs those programs as the owner of the data. It does not connect
// to the server.
package install

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/local"
)

// DataOf returns the data directory of a unit. For an unknown unit it returns the only data
// directory on this node, or "".
func DataOf(unit string) string {
	unit = strings.TrimSuffix(unit, ".service")
	if version, name, is := strings.Cut(strings.TrimPrefix(unit, "postgresql@"), "-"); is && strings.HasPrefix(unit, "postgresql@") {
		return filepath.Join("/var/lib/postgresql", version, name)
	}
	if version, is := strings.CutPrefix(unit, "postgresql-"); is {
		return filepath.Join("/var/lib/pgsql", version, "data")
	}
	return onlyData("/var/lib/postgresql/*/*", "/var/lib/pgsql/data", "/var/lib/pgsql/*/data")
}

// onlyData returns the one data directory that matches a pattern, or "". It ignores old data that
// solevip kept. If no directory has data, as on a new disk, it accepts a single empty one.
func onlyData(patterns ...string) string {
	var all, found []string
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(pattern)
		for _, dir := range slices.DeleteFunc(paths, local.IsOldData) {
			if info, err := os.Stat(dir); err != nil || !info.IsDir() || strings.Contains(dir, "/.") { // the owner's home has .ssh and the like
				continue
			}
			if all = append(all, dir); HasData(dir) {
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

// HasData reports whether a directory contains a database cluster.
func HasData(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, "PG_VERSION"))
	return err == nil
}

// UnitOf returns the systemd unit of a data directory in one of the usual places.
func UnitOf(data string) string {
	parts := strings.Split(strings.Trim(data, "/"), "/")
	switch {
	case strings.HasPrefix(data, "/var/lib/postgresql/") && len(parts) == 5:
		return "postgresql@" + parts[3] + "-" + parts[4] + ".service"
	case strings.HasPrefix(data, "/var/lib/pgsql/") && len(parts) == 5:
		return "postgresql-" + parts[3] + ".service"
	}
	return "postgresql.service"
}

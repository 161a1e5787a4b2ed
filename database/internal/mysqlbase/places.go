package mysqlbase

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

// enginePlaces are the variables that move an engine's files out of the data directory.
var enginePlaces = strings.Fields("innodb_data_home_dir innodb_log_group_home_dir innodb_undo_directory aria_log_dir_path")

// FitsCopy refuses a server that would start with a copy's tables and its own old logs or system
// tablespace. A server that doesn't answer is judged by its files.
func (h *Host) FitsCopy(ctx context.Context) error {
	set, err := h.places(ctx)
	if err != nil && h.o.Control == "" {
		set = defaults(h.kind.Sections)
	}
	for _, name := range enginePlaces {
		if dir := set[name]; !h.isData(dir) {
			return fmt.Errorf("%s is %s, but a rebuild only replaces the data directory; move those files into the data directory", name, dir)
		}
	}
	return nil
}

func (h *Host) places(ctx context.Context) (map[string]string, error) {
	ctx, cancel := Soon(ctx, 10*time.Second)
	defer cancel()
	rows, err := h.rows(ctx, "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('"+strings.Join(enginePlaces, "', '")+"')")
	set := map[string]string{}
	for _, r := range rows {
		set[r["variable_name"]] = r["value"]
	}
	return set, err
}

// isData reports whether a path is the data directory. A relative one begins there.
func (h *Host) isData(dir string) bool {
	if !filepath.IsAbs(dir) {
		return filepath.Clean(dir) == "."
	}
	place, err1 := filepath.EvalSymlinks(dir)
	data, err2 := filepath.EvalSymlinks(h.o.Data)
	return err1 == nil && err2 == nil && place == data
}

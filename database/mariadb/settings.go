package mariadb

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// Settings implements [database.Configurable].
func (s *Server) Settings(ctx context.Context) ([]database.Setting, error) {
	return s.host.Settings(ctx, "SELECT 1 FROM DUAL WHERE @@have_ssl = 'YES'")
}

// PlanAdoption implements [database.Configurable]. The running server gets the values first: one
// that it refuses must not reach its file, or it wouldn't start again.
func (s *Server) PlanAdoption(ctx context.Context, wanted []database.Setting) (database.Adoption, error) {
	can, manual, err := s.host.Adoptable(ctx, wanted)
	if err != nil || len(can) == 0 {
		return database.Adoption{Manual: manual}, err
	}
	if s.settingsFile() == "" {
		for _, set := range can {
			manual[set.Name] = s.o.Control + " must start the server with the primary's value"
		}
		return database.Adoption{Manual: manual}, nil
	}
	path := filepath.Join(filepath.Dir(s.settingsFile()), "zz-solevip_adopted.cnf") // the last file counts
	written, _ := os.ReadFile(path)
	change, write := mysqlbase.Assignments("GLOBAL", can), mysqlbase.Write(path, adoptedFile(string(written), can))
	step := database.Step{
		Text: strings.Join(change, "; ") + "; write these values to " + path,
		Do: s.with(func(c *session, ctx context.Context) error {
			if err := c.Do(ctx, change...); err != nil || len(write) == 0 {
				return err
			}
			return write[0].Do(ctx)
		}),
	}
	return database.Adoption{Steps: []database.Step{step}, Manual: manual}, nil
}

// optionNames are the options whose variables have another name.
var optionNames = map[string]string{"time_zone": "default_time_zone", "tx_isolation": "transaction_isolation"}

// adoptedFile is the text of the option file with more settings. Those of earlier runs stay.
func adoptedFile(written string, more []database.Setting) string {
	values := map[string]string{}
	for line := range strings.Lines(written) {
		if name, value, is := strings.Cut(strings.TrimSpace(line), "="); is && !strings.HasPrefix(name, "#") {
			values[strings.TrimSpace(name)] = strings.TrimSpace(value)
		}
	}
	for _, set := range more {
		if set.Name == "character_set_server" { // the server doesn't start with another set's collation
			delete(values, "collation_server")
		}
		if set.Name == "collation_server" { // another file may name another set
			charset, _, _ := strings.Cut(set.Configured(), "_")
			values["character_set_server"] = `"` + charset + `"`
		}
		values[cmp.Or(optionNames[set.Name], set.Name)] = `"` + set.Configured() + `"`
	}
	text := "# Written by solevip db init: values of the primary. They override the other files; you may change them.\n[mariadbd]\n"
	for _, name := range slices.Sorted(maps.Keys(values)) {
		text += name + " = " + values[name] + "\n"
	}
	return text
}

package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/local"
)

// optionFile is the option file in which solevip keeps its settings.
type optionFile struct {
	o         *Options
	relaySync relaysync.Leftover
}

// The server reads a directory's files in the order of their names, and the last value counts.
// Earlier releases wrote formerName, which comes before Red Hat's mariadb-server.cnf.
const (
	settingsName = "zz-solevip.cnf"
	formerName   = "90-solevip.cnf"
)

const settingsHead = "# Written by solevip db init. A server that starts is closed: solevip opens the one that may take writes.\n[mariadbd]\n"

// path is the file that has solevip's settings, or will have them; "" where there is no place for
// one.
func (of *optionFile) path() string {
	path, former := of.places()
	if _, err := os.Stat(path); err != nil && former != "" {
		return former
	}
	return path
}

// places returns where the settings belong, and the file of an earlier release if it exists.
func (of *optionFile) places() (path, former string) {
	path = of.o.Settings
	for _, dir := range []string{"/etc/mysql/mariadb.conf.d", "/etc/my.cnf.d"} {
		if info, err := os.Stat(dir); path == "" && of.o.Control == "" && err == nil && info.IsDir() {
			path = filepath.Join(dir, settingsName)
		}
	}
	former = filepath.Join(filepath.Dir(path), formerName)
	if _, err := os.Stat(former); err != nil || filepath.Base(path) != settingsName {
		return path, ""
	}
	return path, former
}

// settingsText is the settings file as it is now.
type settingsText struct {
	path, former string
	lines        []string          // below the head
	values       map[string]string // of the lines before another section begins
}

func (of *optionFile) read() settingsText {
	t := settingsText{values: map[string]string{}}
	t.path, t.former = of.places()
	text, _ := confine.ReadConfig(of.path())
	body := string(text)
	if _, below, found := strings.Cut(body, "[mariadbd]\n"); found {
		body = below
	}
	ours := true
	for line := range strings.Lines(body) {
		line = strings.TrimSuffix(line, "\n")
		t.lines = append(t.lines, line)
		ours = ours && !strings.HasPrefix(strings.TrimSpace(line), "[")
		if name, value, is := strings.Cut(line, " = "); is && ours {
			t.values[name] = value
		}
	}
	return t
}

// with is the text that has some settings, and below them the lines that somebody else added.
func (t settingsText) with(want []setting) string {
	text := settingsHead
	for _, set := range want {
		text += set.name + " = " + set.value + "\n"
	}
	for _, line := range t.lines {
		if !slices.ContainsFunc(want, func(set setting) bool { return line == set.name+" = "+t.values[set.name] }) {
			text += line + "\n"
		}
	}
	return text
}

// write is the step that gives the file some settings, unless it has them.
func (t settingsText) write(want []setting) []database.Step {
	switch {
	case t.path == "":
		return nil
	case t.former == "":
		return setup.Write(t.path, t.with(want))
	}
	return []database.Step{setup.Change("move "+t.former+" to "+t.path+", which the server reads last", func() error {
		if err := setup.Put(t.path, t.with(want)); err != nil {
			return err
		}
		return confine.RemoveConfig(t.former)
	}, t.path, t.former)}
}

// addReadOnly is the step that adds read_only to the file.
func (t settingsText) addReadOnly(want []setting) []database.Step {
	if t.path == "" {
		return nil
	}
	text := "add read_only = ON to " + t.path + ": from its next start on, the server is read-only until solevip promotes it"
	return []database.Step{setup.Change(text, func() error { return setup.Put(t.path, t.with(want)) }, t.path)}
}

// An earlier release wrote sync_relay_log between these two lines. In any other place it is the
// operator's.
const (
	withRelaySync    = "\nsync_binlog = 1\nsync_relay_log = 1\ninnodb_flush_log_at_trx_commit = 1\n"
	withoutRelaySync = "\nsync_binlog = 1\ninnodb_flush_log_at_trx_commit = 1\n"
)

func (t settingsText) hasRelaySync() bool {
	return strings.Contains(strings.Join(t.lines, "\n")+"\n", withRelaySync)
}

func (of *optionFile) storesRelaySync() bool { return of.read().hasRelaySync() }

// removeRelaySync changes nothing else. The file keeps its name, and so its rank among the others.
func (of *optionFile) removeRelaySync() error {
	path := of.path()
	text, err1 := confine.ReadConfig(path)
	info, err2 := os.Stat(path)
	user, group, err3 := local.Owner(path)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return err
	}
	text = []byte(strings.Replace(string(text), withRelaySync, withoutRelaySync, 1))
	return confine.WriteConfig(path, text, func(f *os.File) error {
		return errors.Join(f.Chown(user, group), f.Chmod(info.Mode().Perm()))
	})
}

const variablesQuery = "SELECT variable_name FROM information_schema.system_variables WHERE "

// Settings doesn't count expire_logs_days as set, because binlog_expire_logs_seconds has its value.
// Nor does it count the binlog_format that solevip has set, which no file may get.
func (in *installer) Settings(ctx context.Context) ([]database.Setting, error) {
	const explicit = variablesQuery + "global_value_origin IN ('CONFIG', 'COMMAND-LINE', 'SQL') " +
		"AND variable_name <> 'EXPIRE_LOGS_DAYS' AND NOT (" + formatIsSet + ")"
	all, err := in.host.Settings(ctx, explicit)
	for i, set := range all {
		if set.Name == expiry { // db init sets it only on the members whose log it turns on
			isOurs := set.Value == defaultExpiry && in.optionFile.read().values[expiry] == defaultExpiry
			all[i].Default = isOurs || set.Value == "0" && !set.Explicit
		}
	}
	return in.optionFile.withoutInstruments(all), err
}

// PlanAdoption sets the values on the running server first. A value that it refuses must not reach
// its option file, or it wouldn't start again.
func (in *installer) PlanAdoption(ctx context.Context, wanted []database.Setting) (database.Adoption, error) {
	can, manual, err := in.host.Adoptable(ctx, variablesQuery+"command_line_argument IS NOT NULL", wanted)
	if err != nil || len(can) == 0 {
		return database.Adoption{Manual: manual}, err
	}
	if in.optionFile.path() == "" {
		for _, set := range can {
			manual[set.Name] = in.o.Control + " must start the server with the primary's value"
		}
		return database.Adoption{Manual: manual}, nil
	}
	path := filepath.Join(filepath.Dir(in.optionFile.path()), "zz-solevip_adopted.cnf") // the last file counts
	written, _ := confine.ReadConfig(path)
	_, group, err := local.Owner(fmt.Sprint("/proc/", in.host.Find().ID))
	write := func(text []byte) error { // only the server may read it, because values may be secrets
		return confine.WriteConfig(path, text, func(f *os.File) error {
			return errors.Join(f.Chown(-1, group), f.Chmod(0o640))
		})
	}
	adopt := in.db.with(func(c *session, ctx context.Context) error {
		taken, err := c.Adopt(ctx, "GLOBAL", can, manual)
		return errors.Join(err, write([]byte(adoptedFile(string(written), taken))))
	})
	undo := in.host.IfItStaysDown((&dataDir{o: in.o, host: in.host}).exchange(), func() error { return write(written) })
	return database.Adoption{Steps: []database.Step{{Text: setup.CopyText(can, path), Do: adopt, Undo: undo}}, Manual: manual}, err
}

// optionNames are the options whose variables have another name.
var optionNames = map[string]string{"time_zone": "default_time_zone", "tx_isolation": "transaction_isolation"}

// adoptedFile is the text of the option file with more settings. Those of earlier runs stay. The
// prefix loose lets the server start after a plugin or an upgrade has removed an option.
func adoptedFile(written string, more []database.Setting) string {
	values := map[string]string{}
	for line := range strings.Lines(written) {
		if name, value, is := strings.Cut(strings.TrimSpace(line), "="); is && !strings.HasPrefix(name, "#") {
			values[strings.TrimPrefix(strings.TrimSpace(name), "loose_")] = strings.TrimSpace(value)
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
		values[cmp.Or(optionNames[set.Name], set.Name)] = `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(set.Configured()) + `"`
	}
	text := "# Written by solevip db init: values of the primary. They override the other files; you may change them.\n[mariadbd]\n"
	for _, name := range slices.Sorted(maps.Keys(values)) {
		text += "loose_" + name + " = " + values[name] + "\n"
	}
	return text
}

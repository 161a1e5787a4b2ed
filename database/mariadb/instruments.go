package mariadb

import (
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/internal/signals"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

// Only performance_schema shows that a client has set sql_log_bin. It is off by default, and the
// server turns it on only when it starts.

// instrumentsName comes early among the option files, so that the operator's settings override it.
const instrumentsName = "00-solevip-signals.cnf"

const instrumentsHead = "# Written by solevip, to notice writes with sql_log_bin = 0. Your settings in a later file " +
	"override these.\n# To use performance_schema for more, keep only its first four settings.\n[mariadbd]\n"

// instrumentsPath is "" where solevip has no option files.
func (of *optionFile) instrumentsPath() string {
	if of.path() == "" {
		return ""
	}
	return filepath.Join(firstOptionDir(filepath.Dir(of.path())), instrumentsName)
}

func instrumentsText() string {
	return instrumentsHead + strings.Join(signals.MariaDBOptions(), "\n") + "\n"
}

func (of *optionFile) writeInstruments() error {
	return setup.Put(of.instrumentsPath(), instrumentsText())
}

var schemaOption = regexp.MustCompile(`^--(loose[-_])?((skip|disable|enable)[-_])?performance[-_]schema`)

// wantsInstruments reports whether performance_schema is off, and no option of the operator's is about
// it. If the options can't be read, solevip's file is still harmless, because the others override it.
func wantsInstruments(ctx context.Context, f facts) bool {
	if f.set["performance_schema"] != "OFF" {
		return false
	}
	options, _ := relaysync.OptionsOf(ctx, f.process.ID, "--mysqld")
	return !slices.ContainsFunc(options, func(option string) bool {
		isOurs := slices.Contains(signals.MariaDBOptions(), strings.TrimPrefix(option, "--"))
		return schemaOption.MatchString(option) && !isOurs
	})
}

// instrumentSteps write the file. They ask for no restart.
func (of *optionFile) instrumentSteps(ctx context.Context, f facts) []database.Step {
	path := of.instrumentsPath()
	if !isMissing(path) || !wantsInstruments(ctx, f) {
		return nil
	}
	text := "write " + path + ": from its next start on, the server shows writes with sql_log_bin = 0"
	return []database.Step{setup.Change(text, of.writeInstruments, path)}
}

func (of *optionFile) fixInstruments(ctx context.Context, f facts) error {
	if !isMissing(of.instrumentsPath()) || !wantsInstruments(ctx, f) {
		return nil
	}
	return of.writeInstruments()
}

// findUninstrumented returns the server's process if it should have performance_schema, and hasn't.
func findUninstrumented(f facts) func(context.Context) (local.Process, error) {
	return func(ctx context.Context) (local.Process, error) {
		if !wantsInstruments(ctx, f) {
			return local.Process{}, nil
		}
		return f.process, context.Cause(ctx)
	}
}

// instrumentProblems don't warn: a server that was just upgraded is as safe as it was before.
func (of *optionFile) instrumentProblems() []dbstate.Problem {
	p := dbstate.Problem{
		Code: problem.SignalOff,
		Text: "solevip can miss writes with sql_log_bin = 0 until this server restarts with performance_schema",
	}
	switch path := of.instrumentsPath(); {
	case path == "":
		p.Remedy = "have " + of.o.Control + " pass --performance-schema=ON, with the options that docs/mysql.md lists"
	case isMissing(path):
		p = dbstate.Problem{Code: problem.BeingFixed, Fixable: true}
		p.Text = "solevip turns performance_schema on for this server's next start"
	default:
		p.Remedy = "restart the standby's server first, and the primary's when the standby is back"
		if of.o.Control == "" {
			p.Command = problem.Command("systemctl", "restart", of.o.Unit)
		}
	}
	return []dbstate.Problem{p}
}

// withoutInstruments leaves out performance_schema's settings unless they are the operator's. Each
// member gets solevip's at its own next start, so they are neither a difference nor to be copied.
func (of *optionFile) withoutInstruments(all []database.Setting) []database.Setting {
	isOn := func(set database.Setting) bool { return set.Name == "performance_schema" && set.Value == "ON" }
	if path := of.instrumentsPath(); slices.ContainsFunc(all, isOn) && (path == "" || isMissing(path)) {
		return all
	}
	return slices.DeleteFunc(all, func(set database.Setting) bool {
		return strings.HasPrefix(set.Name, "performance_schema")
	})
}

// removeInstrumentSteps leave a file that the operator has changed.
func (of *optionFile) removeInstrumentSteps() []database.Step {
	path := of.instrumentsPath()
	if path == "" {
		return nil
	}
	if text, _ := confine.ReadConfig(path); string(text) != instrumentsText() {
		return nil
	}
	return []database.Step{setup.Change("remove "+path, func() error { return confine.RemoveConfig(path) }, path)}
}

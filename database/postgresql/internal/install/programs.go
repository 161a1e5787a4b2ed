// Package install finds the programs of a PostgreSQL server, and runs them as the owner of the
// data. It does not connect to the server.
package install

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/host/proc"
)

// Options say whose programs to run.
type Options struct {
	Data      datadir.Dir
	Dir       string    // the directory of the programs; "" to find it
	Owner     proc.User // of the data
	Unit      string
	NoSystemd bool // a program of the operator's starts the server
}

// Programs runs the programs that belong to one server. It is safe for concurrent use.
type Programs struct {
	o    Options
	dirs sync.Map // the directory that was found for each major version

	mu         sync.Mutex
	configFile string
}

// New returns the programs of a server.
func New(o Options) *Programs { return &Programs{o: o} }

// RememberConfigFile records the main configuration file, as the running server names it.
func (p *Programs) RememberConfigFile(path string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.configFile = path
}

// Dir returns the directory of pg_rewind and the other programs. They must have the server's
// version, so the directory of the server that last ran these data comes first. A new copy doesn't
// name that server, so the directory is remembered.
func (p *Programs) Dir() string {
	if p.o.Dir != "" {
		return p.o.Dir
	}
	text, _ := p.o.Data.Read("PG_VERSION")
	version := strings.TrimSpace(string(text))
	started, _ := p.o.Data.Read("postmaster.opts") // the program, then its quoted arguments
	program, _, _ := strings.Cut(strings.TrimSpace(string(started)), ` "`)
	if _, err := os.Stat(filepath.Join(filepath.Dir(program), "pg_rewind")); err == nil && filepath.IsAbs(program) {
		p.dirs.Store(version, filepath.Dir(program))
		return filepath.Dir(program)
	}
	if dir, known := p.dirs.Load(version); known {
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

// Command returns the command that runs one of the programs as the owner of the data.
func (p *Programs) Command(name string, out io.Writer, args ...string) proc.Command {
	return proc.Command{Path: filepath.Join(p.Dir(), name), Args: args, Env: proc.Env(), Stdout: out, User: p.o.Owner}
}

// Output runs one of the server's programs, and returns what it prints, in English.
func (p *Programs) Output(ctx context.Context, program string, args ...string) (string, error) {
	var out strings.Builder
	command := p.Command(program, &out, args...)
	command.Env = append(command.Env, "LC_ALL=C")
	r, err := proc.Run(ctx, command)
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("%s: status %d: %s", program, r.Code, r.LastLine())
	}
	return out.String(), err
}

// Setting returns a parameter's value in the configuration files, with a final newline.
func (p *Programs) Setting(ctx context.Context, name string) (string, error) {
	return p.Output(ctx, "postgres", append([]string{"-C", name}, p.ServerArgs()...)...)
}

// Control reads the control file. The server needn't run.
func (p *Programs) Control(ctx context.Context) (c wal.Control, err error) {
	text, err := p.Output(ctx, "pg_controldata", string(p.o.Data))
	if err != nil {
		return c, err
	}
	_, unlabelled := os.Stat(p.o.Data.Path("backup_label"))
	return wal.ParseControl(text, unlabelled == nil)
}

var (
	startedWithFile = regexp.MustCompile(`"(?:--)?config[-_]file=([^"]+)"`)
	startedWithDir  = regexp.MustCompile(`"-D" "([^"]+)"`)
)

// ServerArgs returns the arguments with which the program postgres finds its data and its
// configuration. A copy and a rewind delete the record of the last start, so several places are
// tried.
func (p *Programs) ServerArgs() []string {
	p.mu.Lock()
	places := []string{p.configFile}
	p.mu.Unlock()
	started, _ := p.o.Data.Read("postmaster.opts")
	if m := startedWithFile.FindSubmatch(started); m != nil {
		places = append(places, string(m[1]))
	}
	if m := startedWithDir.FindSubmatch(started); m != nil && p.o.NoSystemd {
		places = append(places, filepath.Join(string(m[1]), "postgresql.conf"))
	}
	for _, path := range append(places, filepath.Join(locate.DebianConfig(p.o.Unit), "postgresql.conf")) {
		if _, err := os.Stat(path); err == nil && filepath.IsAbs(path) {
			return []string{"-D", string(p.o.Data), "-c", "config_file=" + path}
		}
	}
	return []string{"-D", string(p.o.Data)}
}

// Needed lists the programs that solevip runs besides the server.
func (p *Programs) Needed() []setup.Program {
	dir := p.Dir()
	return []setup.Program{
		{Path: filepath.Join(dir, "pg_waldump"), Packages: "postgresql-contrib (postgresql-VERSION on Debian)", Without: "a crashed primary can't rejoin as a standby"},
		{Path: filepath.Join(dir, "pg_rewind"), Packages: "postgresql-server (postgresql-VERSION on Debian)", Without: "a primary that crashed needs a rebuild"},
	}
}

// Missing reports each of the needed programs that is not installed.
func (p *Programs) Missing() []dbstate.Problem { return setup.Missing(p.Needed()) }

// copiedLine matches pg_rewind's progress report.
var copiedLine = regexp.MustCompile(`(\d+)/(\d+) kB \(\d+%\) copied`)

// rewindMessage matches pg_rewind's own messages. The server that it starts logs between them.
var rewindMessage = regexp.MustCompile(`^pg_rewind: `)

// RunRewind runs a pg_rewind command with one more option, and reports its progress. The password
// is masked in errors.
func RunRewind(ctx context.Context, command proc.Command, password, option string) error {
	gauge.Work(ctx, "pg_rewind compares the data with the primary's")
	copies := false
	command.Args = append([]string{option}, command.Args...)
	command.Tee = &tool.Lines{Each: func(line string) {
		if m := copiedLine.FindStringSubmatch(line); m != nil {
			done, _ := strconv.ParseUint(m[1], 10, 64)
			if total, _ := strconv.ParseUint(m[2], 10, 64); !copies {
				gauge.Count(ctx, "pg_rewind copies from the primary", total<<10)
			}
			copies = true
			gauge.Reach(ctx, done<<10)
		}
	}}
	if err := tool.Run(ctx, command, rewindMessage, password); err != nil {
		return fmt.Errorf("pg_rewind: %w", err)
	}
	return nil
}

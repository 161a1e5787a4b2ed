package mariadb

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/proc"
)

// header comes before the copy.
type header struct {
	Version string // of the server that sends
	State   string // its gtid_binlog_state: what its data hold, by server
	Before  string // its gtid_binlog_pos before the copy began; older releases send none
	Bytes   uint64 // about how large the data are

	Upgraded map[string]string // see upgradeNotes
}

// Send implements [database.Server].
func (s *Server) Send(ctx context.Context, to io.Writer) error {
	program, err := exec.LookPath("mariadb-backup")
	if err != nil {
		return errNoBackupProgram
	}
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	row, err := c.Row(ctx, "SELECT @@version AS version, @@global.gtid_binlog_state AS state, @@global.gtid_binlog_pos AS at, @@datadir AS datadir")
	c.Close()
	if err != nil {
		return err
	}
	s.copied()
	s.admitMembers(ctx)
	out := &local.Framed{To: to}
	h := header{row["version"], row["state"], row["at"], mysqlbase.SizeOf(row["datadir"]), readUpgradeNotes(row["datadir"])}
	if err := json.NewEncoder(out).Encode(h); err != nil {
		return err
	}
	owner, err := s.exchange().Runner() // it follows links among the data
	if err != nil {
		return err
	}
	args, end, err := s.backupLogin(ctx)
	if err != nil {
		return fmt.Errorf("create a directory for mariadb-backup: %w", err)
	}
	defer end()
	args = append(args, "--backup", "--stream=mbstream", "--datadir="+row["datadir"], "--databases-exclude=lost+found")
	err = meanwhile(time.Second, func() error { s.freeBackup(ctx); return nil }, func() error {
		return runBackup(ctx, proc.Command{Path: program, Args: args, User: owner, Stdout: out}, s.o.Password)
	})
	switch {
	case out.Err != nil:
		return fmt.Errorf("send the base backup: %w", out.Err)
	case err != nil:
		return fmt.Errorf("take the base backup: mariadb-backup: %w", err)
	}
	return out.Close()
}

// backupLogin makes what mariadb-backup needs to log in as the administrator, and returns the options
// that name it. Only the owner of the data can use that, and only root can change the folder.
func (s *Server) backupLogin(ctx context.Context) (args []string, end func(), err error) {
	dir, err := os.MkdirTemp("", "solevip-copy")
	if err != nil {
		return nil, nil, err
	}
	options, socket, target := filepath.Join(dir, "password.cnf"), filepath.Join(dir, "socket"), filepath.Join(dir, "target")
	endRelay, err := s.host.Relay(ctx, socket)
	if err != nil {
		return nil, nil, errors.Join(err, os.RemoveAll(dir))
	}
	end = func() { endRelay(); os.RemoveAll(dir) }
	text := "[client]\n"
	if s.o.Password != "" { // others could read it in the list of processes
		text += "password = " + optionValue(s.o.Password) + "\n"
	}
	err = errors.Join(os.WriteFile(options, []byte(text), 0o600), os.Mkdir(target, 0o700), os.Chmod(socket, 0o600))
	for _, path := range []string{options, socket, target} {
		err = errors.Join(err, local.ChownLike(path, s.o.Data))
	}
	if err == nil {
		err = os.Chmod(dir, 0o711)
	}
	if err != nil {
		end()
		return nil, nil, err
	}
	return []string{"--defaults-file=" + options, "--user=" + s.o.User, "--socket=" + socket, "--target-dir=" + target}, end, nil
}

func optionValue(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
}

// exchange hides old data behind #sql. The server takes any other folder for a database, and a dot in
// its name makes mariadb-dump --all-databases fail.
func (s *Server) exchange() local.Exchange {
	return local.Exchange{Data: s.o.Data, Vital: "mysql", Hidden: "#sql-", OnTrial: s.host.OnTrial(), Index: s.index(), Own: []string{indexNote, "*.pem", "*.crt", "*.key", "*.flag"}}
}

// CheckReplace implements [database.ReplaceChecker].
func (s *Server) CheckReplace(ctx context.Context) (string, error) {
	return s.o.Data, s.host.FitsCopy(ctx)
}

// Replace implements [database.Server].
func (s *Server) Replace(ctx context.Context, from io.Reader) error {
	return s.replaceData(ctx, from, s.host.IsEmpty)
}

func (s *Server) replaceData(ctx context.Context, from io.Reader, needless func(context.Context) bool) error {
	swap := s.beginExchange(ctx)
	return s.host.Replace(ctx, s, swap, needless, func() error {
		h, err := receive(ctx, swap, from)
		if err != nil {
			return err
		}
		if err := prepare(ctx, swap); err != nil {
			return err
		}
		return swap.InFresh(func(dir *os.Root) error {
			return cmp.Or(dropLinks(dir), noteOrigin(dir, h.State, h.Before), writeUpgradeNotes(dir, h.Upgraded))
		})
	})
}

// beginExchange is the exchange, with the place of the binary log as a server that answers has it now.
func (s *Server) beginExchange(ctx context.Context) local.Exchange {
	brief, cancel := mysqlbase.Soon(ctx, 10*time.Second)
	defer cancel()
	if c, err := s.session(brief); err == nil {
		s.noteIndex(brief, c)
		c.Close()
	}
	return s.exchange()
}

var errNoBackupProgram = errors.New("mariadb-backup isn't installed: install the package mariadb-backup")

// receive unpacks a copy.
func receive(ctx context.Context, swap local.Exchange, from io.Reader) (h header, err error) {
	unpack, err1 := exec.LookPath("mbstream")
	_, err2 := exec.LookPath("mariadb-backup")
	if err1 != nil || err2 != nil {
		return h, errNoBackupProgram
	}
	if err := local.ReadHeader(from, &h); err != nil {
		return h, err
	}
	if err := swap.Prepare(local.Layout{Bytes: h.Bytes}); err != nil {
		return h, err
	}
	return h, swap.Unpack(ctx, gauge.Reader(ctx, from, local.ReceivingBackup, h.Bytes), unpack, "-x", "-C", swap.Fresh())
}

// prepare makes a copy consistent.
func prepare(ctx context.Context, swap local.Exchange) error {
	program, err := exec.LookPath("mariadb-backup")
	if err != nil {
		return errNoBackupProgram
	}
	owner, err := swap.Runner()
	if err != nil {
		return err
	}
	gauge.Work(ctx, "preparing the base backup with mariadb-backup")
	command := proc.Command{Path: program, Args: []string{"--no-defaults", "--prepare", "--target-dir=" + swap.Fresh()}, User: owner}
	if err := runBackup(ctx, command); err != nil {
		return fmt.Errorf("prepare the base backup: %w", err)
	}
	return nil
}

// dropLinks deletes the files that lead to tables with a DATA DIRECTORY. The copy has those tables
// itself, and InnoDB refuses one that it also finds in the other place, from an earlier time.
func dropLinks(dir *os.Root) error {
	return fs.WalkDir(dir.FS(), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || filepath.Ext(path) != ".isl" {
			return err
		}
		if _, err := dir.Stat(strings.TrimSuffix(path, ".isl") + ".ibd"); err != nil {
			return fmt.Errorf("the base backup is missing a table that is stored outside the data directory: %w", err)
		}
		return dir.Remove(path)
	})
}

// runBackup runs mariadb-backup, and fails with its first error.
func runBackup(ctx context.Context, c proc.Command, secrets ...string) error {
	c.Env, c.Tee = proc.Env(), &tool.Lines{Fault: backupsError}
	return tool.Run(ctx, c, backupsOwn, secrets...)
}

var backupsError = regexp.MustCompile(`^\[\d+\] [-\d]+ [:\d]+ (?i:error): `)

// backupsOwn matches mariadb-backup's own messages. InnoDB's between them may dump a damaged page.
var backupsOwn = regexp.MustCompile(`^(\[\d+\] |\S*maria(db-)?backup: )`)

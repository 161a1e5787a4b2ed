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
	Bytes   uint64 // about how large the data are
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
	row, err := c.Row(ctx, "SELECT @@version AS version, @@global.gtid_binlog_state AS state, @@datadir AS datadir")
	c.Close()
	if err != nil {
		return err
	}
	s.copied()
	s.admitMembers(ctx)
	out := &local.Framed{To: to}
	if err := json.NewEncoder(out).Encode(header{row["version"], row["state"], mysqlbase.SizeOf(row["datadir"])}); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "solevip-copy")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	args := []string{"--no-defaults"}
	if s.o.Password != "" { // others could read it in the list of processes
		file := filepath.Join(dir, "password.cnf")
		if err := os.WriteFile(file, []byte("[client]\npassword = "+optionValue(s.o.Password)+"\n"), 0o600); err != nil {
			return err
		}
		args = []string{"--defaults-file=" + file}
	}
	socket := filepath.Join(dir, "socket")
	endRelay, err := s.host.Relay(ctx, socket)
	if err != nil {
		return fmt.Errorf("make a socket for mariadb-backup: %w", err)
	}
	defer endRelay()
	args = append(args, "--backup", "--stream=mbstream", "--user="+s.o.User, "--socket="+socket, "--datadir="+row["datadir"], "--target-dir="+filepath.Join(dir, "target"))
	err = meanwhile(time.Second, func() error { s.freeBackup(ctx); return nil }, func() error {
		return tool.Run(ctx, proc.Command{Path: program, Args: args, Env: proc.Env(), Stdout: out}, backupsOwn, s.o.Password)
	})
	switch {
	case out.Err != nil:
		return fmt.Errorf("send the copy: %w", out.Err)
	case err != nil:
		return fmt.Errorf("copy the data: mariadb-backup: %w", err)
	}
	return out.Close()
}

func optionValue(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
}

// exchange hides old data behind #sql. The server takes any other folder for a database, and a dot in
// its name makes mariadb-dump --all-databases fail.
func (s *Server) exchange() local.Exchange {
	return local.Exchange{Data: s.o.Data, Vital: "mysql", Hidden: "#sql-", OnTrial: s.host.OnTrial(), Index: s.index(), Own: []string{indexNote, "*.pem", "*.crt", "*.key", "*.flag"}}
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
			return cmp.Or(dropLinks(dir), noteOrigin(dir, h.State))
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

var errNoBackupProgram = errors.New("mariadb-backup isn't installed here: install the package mariadb-backup")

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
	return h, swap.Unpack(ctx, gauge.Reader(ctx, from, local.Receiving, h.Bytes), unpack, "-x", "-C", swap.Fresh())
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
	gauge.Work(ctx, "mariadb-backup prepares the copy")
	command := proc.Command{Path: program, Args: []string{"--no-defaults", "--prepare", "--target-dir=" + swap.Fresh()}, Env: proc.Env(), User: owner}
	if err := tool.Run(ctx, command, backupsOwn); err != nil {
		return fmt.Errorf("prepare the copy: %w", err)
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
			return fmt.Errorf("the copy lacks a table from outside the data directory: %w", err)
		}
		return dir.Remove(path)
	})
}

// backupsOwn matches mariadb-backup's own messages. InnoDB's between them may dump a damaged page.
var backupsOwn = regexp.MustCompile(`^(\[\d+\] |\S*maria(db-)?backup: )`)

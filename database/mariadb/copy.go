package mariadb

import (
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
		return errors.New("mariadb-backup isn't installed here: install the package mariadb-backup")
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
	args = append(args, "--backup", "--stream=mbstream", "--user="+s.o.User, "--socket="+s.o.Socket, "--datadir="+row["datadir"], "--target-dir="+filepath.Join(dir, "target"))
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
	return local.Exchange{Data: s.o.Data, Vital: "mysql", Hidden: "#sql-", Index: s.index(), Own: []string{indexNote, "*.pem", "*.crt", "*.key", "*.flag"}}
}

// Replace implements [database.Server].
func (s *Server) Replace(ctx context.Context, from io.Reader) error {
	return s.replaceData(ctx, from, s.host.IsEmpty)
}

func (s *Server) replaceData(ctx context.Context, from io.Reader, needless func(context.Context) bool) error {
	brief, cancel := mysqlbase.Soon(ctx, 10*time.Second)
	defer cancel()
	if c, err := s.session(brief); err == nil {
		s.noteIndex(brief, c)
		c.Close()
	}
	return s.host.Replace(ctx, s, s.exchange(), needless, func(dir string) error {
		h, err := s.receive(ctx, dir, &local.Unframed{From: from})
		if err != nil {
			return err
		}
		return noteOrigin(dir, h)
	})
}

// receive unpacks a copy and makes it consistent.
func (s *Server) receive(ctx context.Context, dir string, from *local.Unframed) (h header, err error) {
	unpack, err1 := exec.LookPath("mbstream")
	prepare, err2 := exec.LookPath("mariadb-backup")
	if err1 != nil || err2 != nil {
		return h, errors.New("mariadb-backup isn't installed here: install the package mariadb-backup")
	}
	if err = from.Header(&h); err != nil {
		return h, fmt.Errorf("receive the copy: %w", err)
	}
	if err := mysqlbase.Room(s.o.Data, h.Bytes); err != nil {
		return h, err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return h, err
	}
	cmd := exec.CommandContext(ctx, unpack, "-x", "-C", dir)
	cmd.Env, cmd.Stdin, cmd.WaitDelay = proc.Env(), from, time.Second
	out, err := cmd.CombinedOutput()
	switch {
	case ctx.Err() != nil:
		return h, fmt.Errorf("receive the copy: %w", context.Cause(ctx))
	case from.Err != nil && from.Err != io.EOF:
		return h, fmt.Errorf("the copy broke off: %w", from.Err)
	case err != nil:
		return h, fmt.Errorf("unpack the copy: %w: %s", err, proc.Result{Output: out}.LastLine())
	case from.Err != io.EOF:
		return h, errors.New("the copy isn't whole")
	}
	err = tool.Run(ctx, proc.Command{Path: prepare, Args: []string{"--no-defaults", "--prepare", "--target-dir=" + dir}, Env: proc.Env()}, backupsOwn)
	if err != nil {
		return h, fmt.Errorf("prepare the copy: %w", err)
	}
	return h, dropLinks(dir)
}

// dropLinks deletes the files that lead to tables with a DATA DIRECTORY. The copy has those tables
// itself, and InnoDB refuses one that it also finds in the other place, from an earlier time.
func dropLinks(dir string) error {
	return filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || filepath.Ext(path) != ".isl" {
			return err
		}
		if _, err := os.Stat(strings.TrimSuffix(path, ".isl") + ".ibd"); err != nil {
			return fmt.Errorf("the copy lacks a table from outside the data directory: %w", err)
		}
		return os.Remove(path)
	})
}

// backupsOwn matches mariadb-backup's own messages. InnoDB's between them may dump a damaged page.
var backupsOwn = regexp.MustCompile(`^(\[\d+\] |\S*maria(db-)?backup: )`)

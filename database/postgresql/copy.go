package postgresql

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
	"strconv"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/mask"
	"github.com/solevip/solevip/proc"
)

// header comes before the copy.
type header struct {
	Version string // of the server that sends, without what comes after the first dot
	Bytes   uint64 // about how large the data are
}

// exchange keeps the server's own settings, and its log on the disk where it is.
func (s *Server) exchange() local.Exchange {
	return local.Exchange{Data: s.o.Data, Vital: "global", Own: own, Linked: "pg_wal"}
}

// Send implements [database.Server].
func (s *Server) Send(ctx context.Context, to io.Writer) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.drop()
	r, err := c.row(ctx, `SELECT current_setting('server_version_num')::int / 10000 AS version, (SELECT sum(pg_database_size(oid)) FROM pg_database) AS bytes,
		(SELECT count(*) FROM pg_tablespace WHERE spcname NOT IN ('pg_default', 'pg_global')) AS spaces`)
	switch {
	case err != nil:
		return err
	case r["spaces"] != "0":
		return errors.New("this server has tablespaces of its own, and solevip can't copy them: use pg_basebackup")
	}
	// The log that is written meanwhile comes last. This keeps it, as long as this connection
	// lasts.
	slot := "solevip_copy_" + strconv.Itoa(int(c.conn.PID()))
	if err := c.do(ctx, "SELECT pg_create_physical_replication_slot("+quote(slot)+", true, true)"); err != nil {
		return err
	}
	bytes, _ := strconv.ParseUint(r["bytes"], 10, 64)
	out := &local.Framed{To: to}
	if err := json.NewEncoder(out).Encode(header{r["version"], bytes}); err != nil {
		return err
	}
	command := s.program("pg_basebackup", out, "--pgdata=-", "--format=tar", "--wal-method=fetch", "--checkpoint=fast", "--no-password",
		"--host="+s.o.Socket, fmt.Sprintf("--port=%d", s.o.Port), "--username="+s.o.User)
	if s.o.Password != "" {
		command.Env = append(command.Env, "PGPASSWORD="+s.o.Password)
	}
	result, err := proc.Run(ctx, command)
	switch {
	case out.Err != nil:
		return fmt.Errorf("send the copy: %w", out.Err)
	case err != nil:
		return fmt.Errorf("copy the data: %w", err)
	case result.Code != 0:
		return fmt.Errorf("copy the data: pg_basebackup ended with status %d: %s", result.Code, mask.Secrets(result.LastLine(), []string{s.o.Password}))
	}
	return out.Close()
}

// Replace implements [database.Server].
func (s *Server) Replace(ctx context.Context, from io.Reader) error {
	swap := s.exchange()
	if s.runs() && database.AwaitAnswer(ctx, s).Writable {
		return errors.New("this server takes writes; its data aren't replaced")
	}
	if err := swap.Begin(); err != nil {
		return err
	}
	if err := s.unpack(ctx, swap.Fresh(), &local.Unframed{From: from}); err != nil {
		return errors.Join(err, swap.Discard())
	}
	ctx, finished := local.Finishing(ctx)
	defer finished()
	if !s.isEmpty(ctx) {
		if err := swap.KeepOld(); err != nil {
			return errors.Join(err, swap.Discard())
		}
	}
	if s.runs() {
		if err := s.stop(ctx); err != nil {
			return errors.Join(err, swap.Discard())
		}
	}
	// A rewind that broke off left the server's own settings beside the data.
	if s.ruined() {
		if err := copyFiles(s.aside(), s.o.Data); err != nil {
			return errors.Join(err, swap.Discard())
		}
	}
	if err := unit.Named(s.o.Unit).ForgetStop(); err != nil { // the order for a copy starts a stopped server
		return errors.Join(err, swap.Discard())
	}
	if err := swap.Adopt(); err != nil {
		return errors.Join(err, swap.Discard())
	}
	if err := swap.Do(); err != nil {
		return errors.Join(err, swap.Undo())
	}
	ruined := s.ruined()
	err := errors.Join(os.RemoveAll(s.aside()), s.configure(setting{"primary_conninfo", ""}), s.beginLife())
	if err == nil {
		err = s.Start(ctx, database.Replica)
	}
	if err == nil {
		if err := swap.MoveKeptOut(); err != nil {
			s.o.Log.Warn("the old data stay inside the data directory", "err", err)
		}
		return nil
	}
	// The time may be up, and the old data must come back all the same.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	back := errors.Join(s.Kill(ctx), swap.Undo())
	switch {
	case back != nil:
	case ruined:
		back = s.putAside()
	default:
		back = s.Start(ctx, database.Writer)
	}
	return errors.Join(fmt.Errorf("the server doesn't work with the copy, so it has its old data again: %w", err), back)
}

// unpack writes a copy into a directory.
func (s *Server) unpack(ctx context.Context, dir string, from *local.Unframed) error {
	program, err := exec.LookPath("tar")
	if err != nil {
		return err
	}
	var h header
	if err := from.Header(&h); err != nil {
		return fmt.Errorf("receive the copy: %w", err)
	}
	if version, err := os.ReadFile(s.file("PG_VERSION")); err == nil && string(version) != h.Version+"\n" {
		return fmt.Errorf("the copy is of PostgreSQL %s, and this server is another version", h.Version)
	}
	if room, _, err := local.Free(s.o.Data); err == nil && room < h.Bytes+h.Bytes/10 {
		return fmt.Errorf("the disk of %s has %d MB left, and the copy needs %d MB beside the old data", s.o.Data, room>>20, (h.Bytes+h.Bytes/10)>>20)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, program, "-x", "-f", "-", "--no-same-owner", "-C", dir)
	cmd.Env, cmd.Stdin, cmd.WaitDelay = proc.Env(), from, time.Second
	out, err := cmd.CombinedOutput()
	if err == nil {
		_, err = io.Copy(io.Discard, from) // what comes after the archive's end
	}
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("receive the copy: %w", context.Cause(ctx))
	case from.Err != nil && from.Err != io.EOF:
		return fmt.Errorf("the copy broke off: %w", from.Err)
	case err != nil:
		return fmt.Errorf("unpack the copy: %w: %s", err, proc.Result{Output: out}.LastLine())
	case from.Err != io.EOF:
		return errors.New("the copy isn't whole")
	}
	return syncAll(dir)
}

// syncAll has the disk keep a copy before the old data go.
func syncAll(dir string) error {
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}

package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
)

// strandedTime is how long a copy waits for the writer to go on alone.
const strandedTime = 20 * time.Second

// Send implements [database.Server]. The server clones itself into a local directory, which is then
// sent. Unlike a remote CLONE, that works when the receiving server can't start any more.
func (s *Server) Send(ctx context.Context, to io.Writer) error {
	if !s.sending.TryLock() {
		return errors.New("another base backup is being sent; try again when it is done")
	}
	defer s.sending.Unlock()
	return s.with(ctx, func(c session, _ facts) error {
		var dir string
		err := s.withoutHeartbeats(ctx, func() (err error) {
			if err = cmp.Or(c.clonable(ctx), s.awaitCommits(ctx, c)); err == nil {
				dir, err = s.clone(ctx, c)
			}
			return err
		})
		if err != nil {
			return err
		}
		defer os.RemoveAll(filepath.Dir(dir))
		if err := pack(dir, to); err != nil {
			return fmt.Errorf("send the base backup: %w", err)
		}
		return nil
	})
}

// clonable refuses tables that CLONE would copy without their rows.
func (c session) clonable(ctx context.Context) error {
	found, err := c.OtherEngines(ctx)
	if len(found) > 0 {
		return fmt.Errorf("%s; CLONE would copy these tables without their rows, so convert each first: %s", found[0].Text, found[0].Remedy)
	}
	return err
}

// awaitCommits waits until commits can end, because CLONE hangs behind one that can't.
func (s *Server) awaitCommits(ctx context.Context, c session) error {
	brief, cancel := mysqlbase.Soon(ctx, strandedTime)
	defer cancel()
	return mysqlbase.Until(brief, func() (bool, error) {
		if f, err := s.facts(ctx, c); err != nil || !f.stranded() {
			return true, err
		}
		return false, errors.New("MySQL can't be cloned while commits wait for a synchronous standby: set alone_after to a duration until the rebuild is done")
	})
}

// clone returns a directory with a copy. The caller removes its parent. The server refuses a place
// within its data. AppArmor and SELinux may refuse one beside them, but allow secure_file_priv.
func (s *Server) clone(ctx context.Context, c session) (string, error) {
	data, err1 := filepath.EvalSymlinks(s.o.Data)
	files, err2 := c.value(ctx, "@@secure_file_priv")
	if err := cmp.Or(err1, err2); err != nil {
		return "", err
	}
	var failures error
	for _, place := range []string{filepath.Dir(data), files} {
		if !filepath.IsAbs(place) {
			continue
		}
		dir := filepath.Join(place, fmt.Sprintf("solevip-copy-%d", s.o.Port), "data")
		err := s.cloneTo(ctx, c, dir)
		if err == nil {
			return dir, nil
		}
		failures = errors.Join(failures, fmt.Errorf("clone into %s: %w", place, err), os.RemoveAll(filepath.Dir(dir)))
	}
	return "", failures
}

func (s *Server) cloneTo(ctx context.Context, c session, dir string) error {
	parent := filepath.Dir(dir)
	if err := os.RemoveAll(parent); err != nil { // left by a crash
		return err
	}
	if err := os.Mkdir(parent, 0o700); err != nil {
		return err
	}
	user, group, err := local.Owner(s.o.Data)
	if err := cmp.Or(err, os.Lchown(parent, user, group), mysqlbase.Room(parent, mysqlbase.SizeOf(s.o.Data))); err != nil {
		return err
	}
	return c.Exec(ctx, "CLONE LOCAL DATA DIRECTORY = ?", dir)
}

// exchange keeps the persisted settings, with server_id and super_read_only. It doesn't keep
// auto.cnf: with a new UUID, the GTIDs of discarded transactions are never used again.
func (s *Server) exchange() local.Exchange {
	return local.Exchange{Data: s.o.Data, Vital: "mysql.ibd", OnTrial: s.host.OnTrial(), Index: s.index(), Own: []string{persistedFile, indexNote, "*.pem", "*.crt", "*.key", "*.flag"}}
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
	defer s.tables.Expire()
	return s.host.Replace(ctx, s, swap, needless, func() error {
		var h header
		if err := local.ReadHeader(from, &h); err != nil {
			return err
		}
		if err := swap.Prepare(local.Layout{Bytes: h.Bytes}); err != nil {
			return err
		}
		return swap.InFresh(func(dir *os.Root) error {
			if err := unpack(gauge.Reader(ctx, from, local.ReceivingBackup, h.Bytes), dir); err != nil {
				return fmt.Errorf("receive the base backup: %w", cmp.Or(context.Cause(ctx), err))
			}
			return s.prepareFirstStart(dir)
		})
	})
}

// beginExchange is the exchange, with the place of the binary log as a server that answers has it now.
func (s *Server) beginExchange(ctx context.Context) local.Exchange {
	brief, cancel := mysqlbase.Soon(ctx, 10*time.Second)
	defer cancel()
	if f, err := s.variables(brief); err == nil {
		s.noteIndex(f)
	}
	return s.exchange()
}

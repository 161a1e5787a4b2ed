package postgresql

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/durable"
)

// placePassword puts the password where the fewest copies have it, and returns the receiver's path.
func (s *Server) placePassword(ctx context.Context, c *session, password string) (string, error) {
	if s.data().PasswordExposed() && s.data().Note().Alias == "" { // by this path the writer sees that the name must change
		return datadir.ExposedPasswordFile, nil
	}
	s.accepting.Lock()
	defer s.accepting.Unlock()
	if err := errors.Join(s.data().WritePassword(password), s.data().Owner().Remove(s.data().Path(datadir.ExposedPasswordFile))); err != nil {
		return "", err
	}
	if err := s.writeBeside(ctx, c, datadir.PasswordLine(password)); err != nil {
		s.o.Log.Info("the replication password stays in the data directory; a snapshot of that can log in", "err", err)
		return datadir.PasswordFile, nil
	}
	return s.data().OuterPasswordFile(s.o.Port), s.data().Owner().Remove(s.data().Path(datadir.PasswordFile))
}

// keepPassword replaces the password without a change of the receiver's path, so that stays connected.
func (s *Server) keepPassword(ctx context.Context, c *session, password string) error {
	beside := s.writeBeside(ctx, c, datadir.PasswordLine(password))
	if _, err := s.data().Read(datadir.PasswordFile); err == nil || beside != nil {
		return s.data().WritePassword(password)
	}
	return nil
}

// writeBeside writes the file beside the data, and fails unless the server can read it there.
func (s *Server) writeBeside(ctx context.Context, c *session, text string) error {
	data, err := filepath.EvalSymlinks(s.o.Data)
	if err != nil {
		return err
	}
	path := filepath.Join(filepath.Dir(data), filepath.Base(s.data().OuterPasswordFile(s.o.Port)))
	if err := durable.WriteFile(path, []byte(text)); err != nil { // the folder may be root's
		return err
	}
	user, group, err := local.Owner(data)
	if err != nil {
		return err
	}
	if err := os.Lchown(path, user, group); err != nil {
		return err
	}
	return c.Do(ctx, "SELECT length(pg_read_binary_file("+pgsql.Quote(path)+"))") // SELinux may forbid it
}

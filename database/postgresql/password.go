package postgresql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/durable"
)

// A standby's receiver reads the password from a file, by a path from the data directory. A copy of
// the standby has the same path in its settings, and must find nothing there.
const (
	// omitted is a folder that backup programs leave out. The server only clears the one below base.
	omitted = "pgsql_tmp"
	// passwordFile serves where the server can't read a file beside its data.
	passwordFile = omitted + "/solevip.pass"
	// exposedPasswordFile is where earlier releases have it. It stays until the standby has a name
	// that its backups lack.
	exposedPasswordFile = "solevip.pass"
)

// exposed reports whether backups of this standby can log in under its name.
func (s *Server) exposed() bool {
	_, err := os.Stat(s.file(exposedPasswordFile))
	return err == nil
}

func passwordLine(password string) string { return "*:*:*:*:" + password + "\n" }

// writePassword writes [passwordFile]. The server needn't run.
func (s *Server) writePassword(password string) error {
	if err := s.user().Do(func() error { return os.MkdirAll(s.file(omitted), 0o700) }); err != nil {
		return err
	}
	return s.write(passwordFile, passwordLine(password))
}

// besideData is the receiver's path of the file beside the data, which is in no copy of them. It
// leads through the omitted folder, so a backup that is restored beside them doesn't find it either.
func (s *Server) besideData() string {
	return fmt.Sprintf("%s/../../.solevip-%d.pass", omitted, s.o.Port)
}

// placePassword puts the password where the fewest copies have it, and returns the receiver's path.
func (s *Server) placePassword(ctx context.Context, c *session, password string) (string, error) {
	if s.exposed() && s.note().Alias == "" { // by this path the writer sees that the name must change
		return exposedPasswordFile, nil
	}
	s.accepting.Lock()
	defer s.accepting.Unlock()
	if err := errors.Join(s.writePassword(password), s.user().Remove(s.file(exposedPasswordFile))); err != nil {
		return "", err
	}
	if err := s.writeBeside(ctx, c, passwordLine(password)); err != nil {
		s.o.Log.Info("the replication password stays in the data directory; a snapshot of that can log in", "err", err)
		return passwordFile, nil
	}
	return s.besideData(), s.user().Remove(s.file(passwordFile))
}

// keepsPassword reports whether the receiver would find a password. Where there are both files, the
// one in the data is in use.
func (s *Server) keepsPassword(password string) bool {
	text, err := s.read(passwordFile)
	if err != nil {
		text, _ = s.user().ReadFile(s.o.Data + "/../" + filepath.Base(s.besideData())) // the kernel resolves the dots
	}
	return string(text) == passwordLine(password)
}

// keepPassword replaces the password without a change of the receiver's path, so that stays connected.
func (s *Server) keepPassword(ctx context.Context, c *session, password string) error {
	beside := s.writeBeside(ctx, c, passwordLine(password))
	if _, err := s.read(passwordFile); err == nil || beside != nil {
		return s.writePassword(password)
	}
	return nil
}

// writeBeside writes the file beside the data, and fails unless the server can read it there.
func (s *Server) writeBeside(ctx context.Context, c *session, text string) error {
	data, err := filepath.EvalSymlinks(s.o.Data)
	if err != nil {
		return err
	}
	path := filepath.Join(filepath.Dir(data), filepath.Base(s.besideData()))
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

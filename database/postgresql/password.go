package postgresql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/database/local"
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
	if err := errors.Join(os.MkdirAll(s.file(omitted), 0o700), local.ChownLike(s.file(omitted), s.o.Data)); err != nil {
		return err
	}
	return s.write(passwordFile, passwordLine(password))
}

// placePassword puts the password where the fewest copies have it, and returns the receiver's path.
// A file beside the data is in no copy of them. Its path leads through the omitted folder, so a
// backup that is restored beside them doesn't find it either.
func (s *Server) placePassword(ctx context.Context, c *session, password string) (string, error) {
	if s.exposed() && s.note().Alias == "" { // by this path the writer sees that the name must change
		return exposedPasswordFile, nil
	}
	if err := errors.Join(s.writePassword(password), os.RemoveAll(s.file(exposedPasswordFile))); err != nil {
		return "", err
	}
	name := fmt.Sprintf(".solevip-%d.pass", s.o.Port)
	if err := s.writeBeside(ctx, c, name, passwordLine(password)); err != nil {
		s.o.Log.Info("the replication password stays in the data directory; a snapshot of that can log in", "err", err)
		return passwordFile, nil
	}
	return omitted + "/../../" + name, os.Remove(s.file(passwordFile))
}

// writeBeside writes a file beside the data, and fails unless the server can read it there.
func (s *Server) writeBeside(ctx context.Context, c *session, name, text string) error {
	data, err := filepath.EvalSymlinks(s.o.Data)
	if err != nil {
		return err
	}
	path := filepath.Join(filepath.Dir(data), name)
	if err := durable.WriteFile(path, []byte(text)); err != nil {
		return err
	}
	if err := local.ChownLike(path, data); err != nil {
		return err
	}
	return c.do(ctx, "SELECT length(pg_read_binary_file("+quote(path)+"))") // SELinux may forbid it
}

package mariadb

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// origin is what the data of a new copy hold. The copy has no log that would say so, and the server
// is told when it first answers: until then a file beside the data keeps it.
type origin struct {
	State string // by server, as in gtid_binlog_state
	At    string // by domain, as in gtid_slave_pos
}

const originFile = "solevip-origin.json"

// noteOrigin writes the file into a copy.
func noteOrigin(dir string, h header) error {
	at, err := backupPosition(dir)
	if err != nil {
		return err
	}
	state, err := parsePosition(h.State)
	if err != nil {
		return err
	}
	text, err := json.Marshal(origin{append(state, at...).newest().String(), at.last().String()})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, originFile), text, 0o600)
}

// backupPosition is where a copy ends. Its file's name begins with the program's, which changed.
func backupPosition(dir string) (position, error) {
	files, _ := filepath.Glob(dir + "/*_binlog_info")
	if len(files) != 1 {
		return nil, errors.New("the copy doesn't say where it ends: is log_bin off on its source?")
	}
	text, err := os.ReadFile(files[0])
	if err != nil {
		return nil, err
	}
	fields := strings.Fields(string(text))
	if len(fields) < 3 {
		return nil, nil // nothing was ever written there
	}
	return parsePosition(strings.Join(fields[2:], ""))
}

// settle tells a server with a new copy what its data hold, and ends the exchange. Otherwise it
// only records where the binary log is.
func (s *Server) settle(ctx context.Context, c *session) error {
	s.noteIndex(ctx, c)
	path := filepath.Join(s.o.Data, originFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return s.exchange().Forget()
	} else if err != nil {
		return err
	}
	var o origin
	if err := json.Unmarshal(text, &o); err != nil {
		return err
	}
	// Logs outside the data directory are still those of the old data, and contradict any position.
	if err := c.Do(ctx, "RESET MASTER", "SET GLOBAL gtid_slave_pos = ''", "SET GLOBAL gtid_binlog_state = "+mysqlbase.Quote(o.State),
		"SET GLOBAL gtid_slave_pos = "+mysqlbase.Quote(o.At)); err != nil {
		return err
	}
	if err := os.Remove(path); err != nil {
		return err
	}
	return s.exchange().Forget()
}

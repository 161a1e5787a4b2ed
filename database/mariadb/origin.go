package mariadb

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
)

// origin is what the data of a new copy hold. The copy has no log that would say so, and the server
// is told when it first answers: until then a file beside the data keeps it.
type origin struct {
	State string // by server, as in gtid_binlog_state
	At    string // by domain, as in gtid_slave_pos
}

const originFile = "solevip-origin.json"

// noteOrigin writes the file into a copy. Of its source's state, the copy has what isn't beyond its end.
//
// That end is never before least. mariadb-backup reports gtid_current_pos, which leaves out what the
// source wrote last if that was under another server_id.
func noteOrigin(dir *os.Root, source, least string) error {
	at, err1 := backupPosition(dir)
	state, err2 := parsePosition(source)
	before, err3 := parsePosition(least)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return err
	}
	at = append(at, before...).last()
	state = slices.DeleteFunc(state, func(g gtid) bool { return !at.reaches(position{g}) })
	text, err := json.Marshal(origin{append(state, at...).newest().String(), at.String()})
	if err != nil {
		return err
	}
	return cmp.Or(dir.RemoveAll(originFile), dir.WriteFile(originFile, text, 0o600))
}

// lastChange is the end of a copy in the one file about it that --copy-back brings along.
var lastChange = regexp.MustCompile(`(?m)^binlog_pos = .*GTID of the last change '([^']*)'`)

// backupPosition is where a copy ends. Its files' names begin with the program's, which changed.
func backupPosition(dir *os.Root) (position, error) {
	if files, _ := fs.Glob(dir.FS(), "*_binlog_info"); len(files) == 1 {
		text, err := dir.ReadFile(files[0])
		if fields := strings.Fields(string(text)); len(fields) > 2 {
			return parsePosition(strings.Join(fields[2:], ""))
		}
		return nil, err // nothing was ever written there
	}
	for _, name := range []string{"xtrabackup_info", "mariadb_backup_info"} {
		text, _ := dir.ReadFile(name)
		if m := lastChange.FindSubmatch(text); m != nil {
			return parsePosition(string(m[1]))
		}
	}
	return nil, errors.New("the backup has no GTID position: it was not taken with mariadb-backup, or log_bin is off on its source")
}

// settle tells a server with a new copy what its data hold, and ends the exchange. Otherwise it
// only records where the binary log is.
func (s *Server) settle(ctx context.Context, c *session) error {
	s.noteIndex(ctx, c)
	path := filepath.Join(s.o.Data, originFile)
	text, err := local.ReadNote(path)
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

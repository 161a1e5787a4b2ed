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

	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
)

// dataDir is the data directory, with the notes that solevip keeps there.
type dataDir struct {
	o    *Options
	host *mysqlbase.Host
}

// exchange hides old data behind #sql. The server takes any other folder for a database, and a dot in
// its name makes mariadb-dump --all-databases fail.
func (d *dataDir) exchange() local.Exchange {
	return local.Exchange{Data: d.o.Data, Vital: "mysql", Identity: "ibdata1", Hidden: "#sql-",
		OnTrial: d.host.Rebuilder.OnTrial(), Index: d.index(), Logs: []string{"*.err"},
		Own: []string{indexNote, numberNote, "*.pem", "*.crt", "*.key", "*.flag"}}
}

// copyID is derived from InnoDB's first file, which every restore replaces. If that has another
// name or location, the directory of the system tables is used.
func (d *dataDir) copyID() string {
	return cmp.Or(local.CopyID(filepath.Join(d.o.Data, "ibdata1")), local.CopyID(filepath.Join(d.o.Data, "mysql")))
}

// indexNote is a file in the data directory with the path of the binary log's index. That path is
// needed while the server is down and can't be asked.
const indexNote = "solevip.logs"

// noteIndex asks the server for that path, and records it.
func (d *dataDir) noteIndex(ctx context.Context, c *session) {
	if row, err := c.Row(ctx, "SELECT @@log_bin_index AS log_bin_index"); err == nil {
		d.recordIndex(row)
	}
}

// recordIndex takes the path from the server's variables, if they are known.
func (d *dataDir) recordIndex(variables map[string]string) {
	path, known := variables["log_bin_index"]
	if !known || d.index() == path {
		return
	}
	if err := confine.WriteNote(filepath.Join(d.o.Data, indexNote), []byte(path)); err != nil {
		d.o.Log.Warn("could not record the binary log's location; transactions that crash recovery truncates may not be saved", "err", err)
	}
}

func (d *dataDir) index() string {
	noted, _ := local.ReadNote(filepath.Join(d.o.Data, indexNote))
	return string(noted)
}

// indexes is the index that was noted, or else all in the data directory. Those of relay logs do no
// harm: their transactions are another server's.
func (d *dataDir) indexes() (paths []string) {
	if _, err := os.Stat(d.index()); err == nil {
		return []string{d.index()}
	}
	entries, _ := confine.To(d.o.Data).ReadDir(d.o.Data)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".index") {
			paths = append(paths, filepath.Join(d.o.Data, e.Name()))
		}
	}
	return paths
}

// origin is the GTID state of a base backup, which has no binary log to show it. A file in the data
// directory keeps it until the server first responds.
type origin struct {
	State string `json:"State"` // by server, as in gtid_binlog_state
	At    string `json:"At"`    // by domain, as in gtid_slave_pos
}

const originFile = "solevip-origin.json"

// noteOrigin writes the file into a backup, which has its source's state up to its own end.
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

// lastChange matches a backup's end in the only metadata file that --copy-back restores.
var lastChange = regexp.MustCompile(`(?m)^binlog_pos = .*GTID of the last change '([^']*)'`)

// backupPosition is where a backup ends. Its files are named after the program, which was renamed.
func backupPosition(dir *os.Root) (position, error) {
	if files, _ := fs.Glob(dir.FS(), "*_binlog_info"); len(files) == 1 {
		text, err := confine.ReadIn(dir, files[0])
		if fields := strings.Fields(string(text)); len(fields) > 2 {
			return parsePosition(strings.Join(fields[2:], ""))
		}
		return nil, err // nothing was ever written there
	}
	for _, name := range []string{"xtrabackup_info", "mariadb_backup_info"} {
		text, _ := confine.ReadIn(dir, name)
		if m := lastChange.FindSubmatch(text); m != nil {
			return parsePosition(string(m[1]))
		}
	}
	return nil, errors.New("the backup has no GTID position: it was not taken with mariadb-backup, or log_bin is off on its source")
}

// finishSeeding sets the GTID state of a newly seeded server, and ends the exchange of the data. On
// any other server it only records the binary log's location.
func (d *dataDir) finishSeeding(ctx context.Context, c *session) error {
	d.noteIndex(ctx, c)
	path := filepath.Join(d.o.Data, originFile)
	text, err := local.ReadNote(path)
	if errors.Is(err, fs.ErrNotExist) {
		return d.exchange().Forget()
	} else if err != nil {
		return err
	}
	var o origin
	if err := json.Unmarshal(text, &o); err != nil {
		return err
	}
	// Logs outside the data directory are still those of the old data, and contradict any position.
	failpoint.Reach("mariadb.rebuild.first-start")
	if err := c.Do(ctx, "RESET MASTER", "SET GLOBAL gtid_slave_pos = ''", "SET GLOBAL gtid_binlog_state = "+mysqlbase.Quote(o.State),
		"SET GLOBAL gtid_slave_pos = "+mysqlbase.Quote(o.At)); err != nil {
		return err
	}
	failpoint.Reach("mariadb.rebuild.position-set")
	if err := confine.RemoveNote(path); err != nil {
		return err
	}
	return d.exchange().Forget()
}

// upgradeNotes are the names of the file with the version that mariadb-upgrade has brought the data
// to. mariadb-backup leaves it out. Without it, Debian's unit rebuilds the system tables of a newly
// seeded server in the background, and a crash meanwhile costs another rebuild.
var upgradeNotes = []string{"mysql_upgrade_info", "mariadb_upgrade_info"}

func readUpgradeNotes(data string) map[string]string {
	notes := map[string]string{}
	for _, name := range upgradeNotes {
		if text, err := local.ReadNote(filepath.Join(data, name)); err == nil && len(text) < 100 {
			notes[name] = string(text)
		}
	}
	return notes
}

func writeUpgradeNotes(dir *os.Root, notes map[string]string) (err error) {
	for _, name := range upgradeNotes {
		if text := notes[name]; text != "" {
			err = cmp.Or(err, dir.RemoveAll(name), dir.WriteFile(name, []byte(text), 0o644))
		}
	}
	return err
}

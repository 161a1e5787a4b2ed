package mysql

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"uuid"

	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
)

// dataDir reads and writes the files in and beside the data directory. The server may be down.
type dataDir struct {
	o    *Options
	host *mysqlbase.Host
}

// exchange keeps the persisted settings, with server_id and super_read_only. It doesn't keep
// auto.cnf: with a new UUID, the GTIDs of discarded transactions are never used again.
func (d dataDir) exchange() local.Exchange {
	return local.Exchange{Data: d.o.Data, Vital: "mysql.ibd", OnTrial: d.host.Rebuilder.OnTrial(), Index: d.index(), Logs: []string{"*.err"},
		Own: []string{persistedFile, indexNote, "*.pem", "*.crt", "*.key", "*.flag", "mysqld.my", "component_*.cnf"}}
}

func (d dataDir) keptPath(name string) string { return local.KeptPath(d.o.Data, name) }

// indexNote is a file in the data directory with the path of the binary log's index. That path is
// needed while the server is down and can't be asked.
const indexNote = "solevip-log-index"

func (d dataDir) noteIndex(f facts) {
	if index := f.set["log_bin_index"]; index != d.index() {
		if err := confine.WriteNote(filepath.Join(d.o.Data, indexNote), []byte(index)); err != nil {
			d.o.Log.Warn("could not record the binary log's location; after a crash this server may need a rebuild", "err", err)
		}
	}
}

func (d dataDir) index() string {
	path, _ := local.ReadNote(filepath.Join(d.o.Data, indexNote))
	return string(path)
}

// logs are the paths in an index, oldest first.
func (d dataDir) logs(index string) ([]string, error) { return logfile.Index(index, d.o.Data) }

// Binary logs outside the data directory survive a rebuild. A server that read them would take
// their GTIDs for its own, so their index is moved aside before it starts with the new data.
const (
	freshMark   = "solevip-fresh" // a file in a copy that hasn't started yet
	asideSuffix = ".solevip-old"
)

// matchLogs moves the old index aside for new data, and restores it for the old data.
func (d dataDir) matchLogs() error {
	index := d.index()
	if index == "" {
		return nil
	}
	rename := func(from, to string) error { // the note may name any path
		return local.OwnerOf(d.o.Data).Do(func() error { return os.Rename(from, to) })
	}
	switch fresh, aside := exists(filepath.Join(d.o.Data, freshMark)), exists(index+asideSuffix); {
	case fresh && !aside && exists(index):
		return rename(index, index+asideSuffix)
	case !fresh && aside:
		return rename(index+asideSuffix, index)
	}
	return nil
}

// removeOldData deletes the old data and their logs, once the server runs with a new copy.
func (d dataDir) removeOldData() error {
	if d.host.Rebuilder.OnTrial() {
		return nil
	}
	mark, aside := filepath.Join(d.o.Data, freshMark), d.index()+asideSuffix
	if exists(mark) && d.index() != "" {
		failpoint.Reach("mysql.rebuild.first-start")
		old, _ := d.logs(aside)
		current, err := d.logs(d.index())
		for _, path := range old {
			if err == nil && !slices.Contains(current, path) {
				local.OwnerOf(d.o.Data).Remove(path)
			} // a log that stays only wastes space
		}
		if err := local.OwnerOf(d.o.Data).Remove(aside); err != nil {
			return err
		}
	}
	return errors.Join(confine.RemoveNote(mark), d.exchange().Forget())
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// oldestLog identifies the first file of the binary log. It changes when logs are purged.
func (d dataDir) oldestLog(f facts) string {
	if logs, _ := d.logs(f.set["log_bin_index"]); len(logs) > 0 {
		return local.CopyID(logs[0])
	}
	return ""
}

// readLog passes the whole events after an offset to a function, until that returns false. An
// encrypted log seems to have none.
func (d dataDir) readLog(path string, offset int64, next func(event) bool) error {
	file, err := local.OwnerOf(d.o.Data).Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	magic := make([]byte, len(logMagic))
	if _, err := file.ReadAt(magic, 0); err != nil || string(magic) != logMagic {
		return logfile.UnlessEOF(err)
	}
	for r := bufio.NewReaderSize(io.NewSectionReader(file, offset, math.MaxInt64-offset), 1<<16); ; {
		if e, err := readEvent(r); err != nil || !next(e) {
			return logfile.UnlessEOF(err)
		}
	}
}

// persistedFile is where SET PERSIST stores settings, in the data directory.
const persistedFile = "mysqld-auto.cnf"

// essentialSettings make a server start read-only, with GTIDs, and without replicating. They are in
// version 1 of the file's format, which every supported release reads.
const essentialSettings = `{"Version": 1, "mysql_server": {
	"read_only": ` + persistedOn + `,
	"super_read_only": ` + persistedOn + `,
	"mysql_server_static_options": {
		"enforce_gtid_consistency": ` + persistedOn + `,
		"gtid_mode": ` + persistedOn + `,
		"skip_replica_start": ` + persistedOn + `
	}
}}`

const persistedOn = `{"Value": "ON", "Metadata": {"Timestamp": 1700000000000000, "User": "solevip", "Host": "localhost"}}`

// prepareFirstStart marks a copy as not yet started. A copy normally inherits the persisted
// settings of the data that it replaces. A new disk has none, so the server would start writable.
func (d dataDir) prepareFirstStart(fresh *os.Root) error {
	if _, err := os.Lstat(filepath.Join(d.o.Data, persistedFile)); errors.Is(err, fs.ErrNotExist) {
		if err := fresh.WriteFile(persistedFile, []byte(essentialSettings), 0o640); err != nil {
			return err
		}
	}
	return fresh.WriteFile(freshMark, nil, 0o600)
}

var uuidLine = regexp.MustCompile(`(?m)^server-uuid=([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})`)

const (
	// uuidFile has the server's UUID. A server that starts without it makes a new one.
	uuidFile = "auto.cnf"
	// retiredNote is a file with the UUID that the server had before its log was last truncated.
	retiredNote = "solevip-retired-uuid"
)

// uuid is the one with which the server ran last, as text and in binary. The text is empty where it
// isn't known.
func (d dataDir) uuid() (text string, raw uuid.UUID) {
	file, _ := local.OwnerOf(d.o.Data).ReadFile(filepath.Join(d.o.Data, uuidFile))
	if text = d.retiredUUID(); uuidLine.Match(file) {
		text = string(uuidLine.FindSubmatch(file)[1])
	}
	raw, _ = uuid.Parse(text)
	return text, raw
}

func (d dataDir) retiredUUID() string {
	text, _ := local.ReadNote(filepath.Join(d.o.Data, retiredNote))
	return string(text)
}

// retireUUID makes the server's next start choose a new UUID. The note comes first, so that a trim
// that was interrupted still finds its transactions.
func (d dataDir) retireUUID(uuid string) error {
	if err := confine.WriteNote(filepath.Join(d.o.Data, retiredNote), []byte(uuid)); err != nil {
		return err
	}
	return confine.RemoveNote(filepath.Join(d.o.Data, uuidFile))
}

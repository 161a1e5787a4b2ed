package mysql

import (
	"archive/tar"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/backup"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/problem"
)

// seeder sends base backups, and replaces or trims this server's data. Some methods take a server
// argument, which mysqlbase uses to check and start the server.
type seeder struct {
	o       *Options
	host    *mysqlbase.Host
	server  database.Lifecycle
	db      connections
	files   dataDir
	probe   *probe
	sending sync.Mutex // one base backup at a time
}

// strandedTime is how long a base backup waits for the primary to continue without its standby.
const strandedTime = 20 * time.Second

// Send clones the server into a local directory, and streams that. Unlike a remote CLONE, this
// works when the receiving server can no longer start.
func (s *seeder) Send(ctx context.Context, to io.Writer) error {
	if !s.sending.TryLock() {
		return errors.New("another base backup is being sent; try again when it is done")
	}
	defer s.sending.Unlock()
	return s.db.with(ctx, func(c session, f facts) error {
		var dir string
		err := s.db.withoutHeartbeats(ctx, func() (err error) {
			if err = cmp.Or(c.clonable(ctx), s.awaitCommits(ctx, c)); err == nil {
				dir, err = s.clone(ctx, c)
			}
			return err
		})
		if err != nil {
			return err
		}
		defer confine.To(s.o.Data).RemoveAll(filepath.Dir(dir))
		failpoint.Reach("mysql.send.cloned")
		key, _ := c.Row(ctx, "SELECT 1 FROM performance_schema.keyring_keys LIMIT 1") // only for a message
		h := header{mysqlbase.SizeOf(dir), f.set["version"], key != nil}
		if err := confine.To(s.o.Data).Do(func() error { return pack(os.DirFS(dir), h, to) }); err != nil {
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
func (s *seeder) awaitCommits(ctx context.Context, c session) error {
	brief, cancel := mysqlbase.Soon(ctx, strandedTime)
	defer cancel()
	return mysqlbase.Until(brief, func() (bool, error) {
		if f, err := s.db.facts(ctx, c); err != nil || !f.stranded() {
			return true, err
		}
		return false, errors.New("MySQL can't be cloned while commits wait for a synchronous standby: set alone_after to a duration until the rebuild is done")
	})
}

// clonePlaces lists where a clone may go, the best place first. The server refuses a place within
// its data.
func (db connections) clonePlaces(ctx context.Context) ([]string, error) {
	data, err1 := filepath.EvalSymlinks(db.o.Data)
	row, err2 := mysqlbase.Once(ctx, db.host.Watch, "SELECT @@secure_file_priv AS files")
	return orderClonePlaces(filepath.Dir(data), row["files"], proc.SecurityLabel(db.host.Find().ID)), cmp.Or(err1, err2)
}

// confinedByPackage matches the labels that the packages' AppArmor profile and SELinux policy give
// a server.
var confinedByPackage = regexp.MustCompile(`mysqld \(enforce\)$|:mysqld_t:`)

// orderClonePlaces prefers the place beside the data, because secure_file_priv is usually on the
// system's disk. But a confined server may write there only if an operator has allowed it, and
// each attempt would log a denial.
func orderClonePlaces(beside, files, label string) []string {
	places := []string{beside, files}
	if confinedByPackage.MatchString(label) {
		slices.Reverse(places)
	}
	return slices.DeleteFunc(places, func(place string) bool { return !filepath.IsAbs(place) })
}

const makeCloneRoom = "mount a volume with room for the data at the directory of secure_file_priv " +
	"(usually /var/lib/mysql-files) and give it to the server's user, or configure a rebuild_command"

// cloneRoom reports a server that is known to have no room for its clone.
func (db connections) cloneRoom(ctx context.Context) []dbstate.Problem {
	places, err := db.clonePlaces(ctx)
	size := mysqlbase.SizeOf(db.o.Data)
	if err != nil || db.o.HasBackup || slices.ContainsFunc(places, func(place string) bool { return mysqlbase.Room(place, size) == nil }) {
		return nil
	}
	return []dbstate.Problem{{Code: problem.CannotCopy, Remedy: makeCloneRoom,
		Text: fmt.Sprintf("no standby can be built from this server: there is no room for its temporary clone (about %d MB) in %s", (size+size/10)>>20, strings.Join(places, " or "))}}
}

// clone returns a directory with a copy. The caller removes its parent.
func (s *seeder) clone(ctx context.Context, c session) (string, error) {
	places, failures := s.db.clonePlaces(ctx)
	if failures != nil {
		return "", failures
	}
	for _, place := range places {
		dir := filepath.Join(place, fmt.Sprintf("solevip-copy-%d", s.o.Port), "data")
		err := s.cloneTo(ctx, c, dir)
		if err == nil {
			return dir, nil
		}
		failures = errors.Join(failures, fmt.Errorf("clone into %s: %w", place, err),
			confine.To(s.o.Data).RemoveAll(filepath.Dir(dir)))
	}
	return "", fmt.Errorf("%w; if room is lacking on the primary, %s", failures, makeCloneRoom)
}

func (s *seeder) cloneTo(ctx context.Context, c session, dir string) error {
	parent := filepath.Dir(dir)
	if err := confine.To(s.o.Data).RemoveAll(parent); err != nil { // left by a crash
		return err
	}
	if err := confine.To(s.o.Data).Mkdir(parent); err != nil {
		return err
	}
	if err := mysqlbase.Room(parent, mysqlbase.SizeOf(s.o.Data)); err != nil {
		return err
	}
	return c.Exec(ctx, "CLONE LOCAL DATA DIRECTORY = ?", dir)
}

func (s *seeder) Replace(ctx context.Context, from io.Reader) error {
	swap := s.beginExchange(ctx)
	defer s.probe.tables.Expire()
	var h header
	fill := func() error {
		if err := local.ReadHeader(from, &h); err != nil {
			return err
		}
		if err := s.host.CheckVersion(ctx, h.Version); err != nil {
			return err
		}
		if err := swap.Prepare(local.Layout{Bytes: h.Bytes}); err != nil {
			return err
		}
		if err := swap.Untar(ctx, gauge.Reader(ctx, from, local.ReceivingBackup, h.Bytes)); err != nil {
			return err
		}
		return swap.InFresh(s.files.prepareFirstStart)
	}
	err := mysqlbase.NameVersions(ctx, s.host, &h.Version, func() error {
		return s.host.Rebuilder.Replace(ctx, s.server, swap, fill)
	})
	return mysqlbase.NameKeys(err, h.HasKeys, "a current copy of the primary's keyring file")
}

// beginExchange first records the binary log's current location, if the server answers.
func (s *seeder) beginExchange(ctx context.Context) local.Exchange {
	brief, cancel := mysqlbase.Soon(ctx, 10*time.Second)
	defer cancel()
	if f, err := s.db.variables(brief); err == nil {
		s.files.noteIndex(f)
	}
	swap := s.files.exchange()
	swap.Automatic = runner.AutomaticToken(ctx)
	return swap
}

// CheckReplace also estimates the room for an automatic rebuild. The exact size is only known when
// the primary has made its clone, which it shouldn't do again and again in vain.
func (s *seeder) CheckReplace(ctx context.Context) (string, error) {
	dir, err := s.host.Rebuilder.CheckReplace(ctx)
	if err == nil && runner.AutomaticToken(ctx) != "" {
		err = mysqlbase.Room(dir, mysqlbase.SizeOf(dir))
	}
	return dir, err
}

// oneRange matches a GTID set with one server's transactions, without a gap.
var oneRange = regexp.MustCompile(`^([0-9a-f-]{36}):(\d+)(?:-\d+)?$`)

// IsTail allows a gap after the fork: the primary may have accepted its predecessor's last heartbeat.
func (s *seeder) IsTail(errant database.Errant, fork string) bool {
	own, _ := s.files.uuid()
	m := oneRange.FindStringSubmatch(errant.Positions)
	return m != nil && m[1] != own && m[1] != s.files.retiredUUID() &&
		lastOf(fork, m[1]) > 0 && lastOf(m[1]+":"+m[2], m[1]) > lastOf(fork, m[1])
}

func (s *seeder) Renew(ctx context.Context, from io.Reader, errant database.Errant, fork string) error {
	former, _, _ := strings.Cut(errant.Positions, ":")
	first, uuid := lastOf(fork, former)+1, strings.ReplaceAll(former, "-", "")
	if s.IsTail(errant, fork) {
		s.host.Rebuilder.KeepTail(ctx, "STOP REPLICA", func(t logfile.Transaction) bool {
			return t.Number == first && hex.EncodeToString(t.UUID[:]) == uuid
		})
	}
	return s.Replace(ctx, from)
}

// header comes before the copy, which is a tar archive.
type header struct {
	Bytes   uint64 `json:"Bytes"`   // about how large the data are
	Version string `json:"Version"` // of the server that sends
	HasKeys bool   `json:"HasKeys"` // its keyring isn't empty
}

// pack writes a directory as a stream.
func pack(dir fs.FS, h header, to io.Writer) error {
	out := &local.Framed{To: to}
	if err := json.NewEncoder(out).Encode(h); err != nil {
		return err
	}
	archive := tar.NewWriter(out)
	if err := errors.Join(archive.AddFS(dir), archive.Close()); err != nil {
		return err
	}
	return out.Close()
}

func (s *seeder) Describe(ctx context.Context) (any, error) {
	if err := s.db.with(ctx, func(c session, _ facts) error { return c.clonable(ctx) }); err != nil {
		return nil, err
	}
	row, err := mysqlbase.Once(ctx, s.host.Session, "SELECT @@global.gtid_purged AS purged")
	if err != nil {
		return nil, err
	}
	return s.host.Rebuilder.Describe(ctx, "", row["purged"]) // follow finds errant transactions
}

func (s *seeder) Restore(ctx context.Context, b database.Backup) error {
	swap := s.beginExchange(ctx)
	defer s.probe.tables.Expire()
	var holds string // per xtrabackup; the data lack the last GTIDs unless the server finds its log
	ready := func(dir *os.Root, _ mysqlbase.Origin) error {
		if mysqlbase.Unprepared(dir) {
			return errors.New("the backup isn't prepared: end rebuild_command with xtrabackup --prepare --target-dir=$SOLEVIP_TARGET")
		}
		text, _ := confine.ReadIn(dir, "xtrabackup_binlog_info")
		if fields := strings.Fields(string(text)); len(fields) > 2 {
			holds = strings.Join(fields[2:], "")
		}
		return cmp.Or(backup.Remove(dir, "auto.cnf", persistedFile, "*.pid", freshMark), s.files.prepareFirstStart(dir))
	}
	compare := func(ctx context.Context, o mysqlbase.Origin) error {
		return s.db.with(ctx, func(c session, _ facts) error { return c.compareBackup(ctx, holds, o.Purged) })
	}
	stop := func(ctx context.Context) error {
		defer s.probe.gaps.skipLog() // this server's id in the replayed log doesn't mean a skip
		_, err := mysqlbase.Once(ctx, s.host.Session, "STOP REPLICA")
		return err
	}
	return s.host.Rebuilder.Restore(ctx, s.server, swap, b,
		mysqlbase.Restoring{Ready: ready, Compare: compare, Stop: stop})
}

func (c session) compareBackup(ctx context.Context, holds, purged string) error {
	own, err1 := c.executed(ctx)
	unknown, err2 := c.lacking(ctx, holds, own)
	gone, err3 := c.lacking(ctx, purged, own, holds)
	switch err := cmp.Or(err1, err2, err3); {
	case err != nil:
		return err
	case gone != "":
		return mysqlbase.ErrPurged
	case unknown != "":
		return c.Exec(ctx, "SET GLOBAL gtid_purged = ?", "+"+unknown)
	}
	return nil
}

// Received implements [database.Seeder].
func (s *seeder) Received() uint64 { return s.files.exchange().Received() }

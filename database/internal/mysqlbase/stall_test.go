package mysqlbase

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/need"
)

// The states are those of MariaDB 10.11 and MySQL 9.7. Session 1 is the heartbeat's.
func TestWhatAHeartbeatWaitsFor(t *testing.T) {
	type threads = []map[string]string
	in := func(id, state, info string) map[string]string {
		return map[string]string{"id": id, "command": "Query", "time": "5", "state": state, "info": info}
	}
	const ack = "Waiting for semi-sync ACK from slave"
	commits := in("1", "Commit", HeartbeatCommit)
	for _, row := range []struct {
		name    string
		threads threads
		failed  uint16 // the heartbeat before
		full    string
		logged  int64 // bytes that the log got after the first look
		after   time.Duration
		want    dbstate.Obstacle
	}{
		{name: "no heartbeat is under way", threads: threads{in("2", "Commit", "")}, want: dbstate.OnUnknown},
		{name: "a backup's lock", threads: threads{in("1", "Waiting for global read lock", "")}, want: dbstate.OnLock},
		{name: "a backup blocks commits", threads: threads{in("1", "Waiting for backup lock", HeartbeatCommit)}, want: dbstate.OnLock},
		{name: "a backup's lock, and it fills the disk", threads: threads{in("1", "Waiting for commit lock", HeartbeatCommit)}, full: "/d", want: dbstate.OnLock},
		{name: "a lock on the row shows only in the error", threads: threads{in("1", "Update", "")}, failed: ErrLockWait, want: dbstate.OnLock},
		{name: "a lock that is long gone", threads: threads{in("1", "Update", "")}, failed: ErrLockWait, after: time.Minute, want: dbstate.OnServer},
		{name: "a lock waits for a commit that hangs", threads: threads{in("1", "Waiting for backup lock", ""), in("2", "Commit", "")}, want: dbstate.OnStorage},
		{name: "a lock waits for a commit that waits", threads: threads{in("1", "Waiting for backup lock", ""), in("2", ack, "")}, want: dbstate.OnStandby},
		{name: "the standby owes an answer", threads: threads{in("1", ack, HeartbeatCommit)}, full: "/d",
			want: dbstate.OnStandby},
		{name: "it owes one to a commit ahead", threads: threads{commits, in("2", ack, "")}, want: dbstate.OnStandby},
		{name: "a large commit is being synced", threads: threads{commits}, logged: 1 << 30, after: time.Minute, want: dbstate.OnQueue},
		{name: "that takes too long for any disk", threads: threads{commits}, logged: 1 << 30, after: time.Hour, want: dbstate.OnStorage},
		{name: "a large commit has filled the disk", threads: threads{commits}, logged: 1 << 30, full: "/d", want: dbstate.OnStorage},
		{name: "the disk hangs", threads: threads{in("1", "waiting for handler commit", HeartbeatCommit)}, logged: 500, after: time.Second, want: dbstate.OnStorage},
		{name: "a write is refused for lack of room", failed: 1114, want: dbstate.OnStorage},
	} {
		var s stalls
		if row.failed != 0 {
			s.end(&mysql.MySQLError{Number: row.failed})
		}
		s.begin(1)
		now, a := time.Now(), Activity{Threads: row.threads, Commits: "7", FullDisk: row.full}
		s.judge(now, a, logSize{"log.1", 100})
		s.judge(now, a, logSize{"log.1", 100 + row.logged})
		if got := s.judge(now.Add(row.after), a, logSize{"log.1", 100 + row.logged}); got.On != row.want {
			t.Errorf("%s: %+v, want %v", row.name, got, row.want)
		}
	}
}

func TestTheLogsIndexIsReadAsTheServersUser(t *testing.T) {
	need.OtherUsers(t)
	const nobody = 65534
	top := t.TempDir()
	at := func(name string) string { return filepath.Join(top, name) }
	list := []byte("./log.000001\n./log.000002\n")
	if err := errors.Join(os.Chmod(top, 0o755), os.Chmod(filepath.Dir(top), 0o755), os.Mkdir(at("data"), 0o700), os.Chown(at("data"), nobody, nobody),
		os.WriteFile(at("data/log.000002"), []byte("seven b"), 0o644), os.WriteFile(at("data/own.index"), list, 0o644),
		os.WriteFile(at("roots"), list, 0o600), os.Symlink(at("roots"), at("data/linked.index"))); err != nil {
		t.Fatal(err)
	}
	h := &Host{o: &Options{Data: at("data")}}
	for index, want := range map[string]logSize{"own.index": {at("data/log.000002"), 7}, "linked.index": {}} {
		if got := h.sizeOfLog(index); got != want {
			t.Errorf("%s gives %v, not %v", index, got, want)
		}
	}
}

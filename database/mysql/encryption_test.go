package mysql

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/test/kit/mysqld"
	"github.com/solevip/solevip/test/kit/tier"
)

// newEncrypting is a server with an encrypted log, and its keyring among the data.
func newEncrypting(t *testing.T) *node {
	n := newNode(t, "binlog_encryption = ON\nplugin_dir = DIR/plugin")
	must(t, os.CopyFS(n.o.Data, os.DirFS(template(t))))
	mysqld.UseKeyring(t, n.dir, n.dir, n.dir+"/control", n.o.Data+"/keys")
	n.start()
	return n
}

// newEncryptingReplica has more events in its log than one listing has.
func newEncryptingReplica(t *testing.T) (a, b *node) {
	tier.Long(t)
	t.Parallel()
	a, b = newServer(t, ""), newEncrypting(t)
	must(t, a.Promote(a.ctx, false))
	must(t, b.Follow(b.ctx, a.peer, false))
	for range 300 {
		a.do("INSERT INTO shop.orders SELECT COUNT(*), '' FROM shop.orders")
	}
	b.await("it has applied everything", func() bool { return b.get("SELECT COUNT(*) FROM shop.orders") == "300" })
	return a, b
}

func TestAHarmlessTransactionAtTheEndOfAnEncryptedLog(t *testing.T) {
	a, b := newEncryptingReplica(t)
	b.do("STOP REPLICA", "SET GLOBAL super_read_only = OFF", "FLUSH PRIVILEGES")
	must(t, b.Kill(b.ctx))
	b.start()
	must(t, b.Follow(b.ctx, a.peer, false))
}

func TestASlowSearchOfAnEncryptedLogContinues(t *testing.T) {
	a, b := newEncryptingReplica(t)
	b.probe.lane.Close()                        // no comparison runs in the background
	b.probe.errant.searchTime = time.Nanosecond // one listing for each comparison
	search := func() (pauses int, err error) {
		for ; pauses < 100; pauses++ {
			if err = b.Follow(b.ctx, a.peer, false); !errors.Is(err, mysqlbase.ErrUnfinished) {
				break
			}
		}
		return pauses, err
	}
	b.do("SET GLOBAL super_read_only = OFF", "FLUSH PRIVILEGES")
	first, err := search()
	if err != nil || first == 0 {
		t.Fatalf("after %d pauses: %v", first, err)
	}

	b.do("SET GLOBAL super_read_only = OFF", "FLUSH PRIVILEGES")
	for range 300 {
		a.do("INSERT INTO shop.orders SELECT COUNT(*), '' FROM shop.orders")
	}
	b.await("it has applied everything", func() bool { return b.get("SELECT COUNT(*) FROM shop.orders") == "600" })
	if pauses, err := search(); err != nil || pauses > first+1 {
		t.Errorf("the search went on after the last errant transaction: %d pauses, not %d: %v", pauses, first, err)
	}

	b.do("SET GLOBAL super_read_only = OFF", "DELETE FROM shop.orders WHERE id = 1")
	_, err = search()
	fails(t, err, "mysqlbinlog --read-from-remote-server")
}

func TestALateListingIsUsedUp(t *testing.T) {
	_, b := newEncryptingReplica(t)
	logs, err := b.files.logs(b.get("@@log_bin_index"))
	must(t, err)
	events := 0
	err = b.files.readAnyLog(b.ctx, b.files.host.Watch, logs[len(logs)-1], 4, time.Now(), func(event) bool { events++; return true })
	if !errors.Is(err, mysqlbase.ErrUnfinished) || events < 100 {
		t.Errorf("%d events, and then: %v", events, err)
	}
}

func TestARebuildOfAStoppedServerKeepsItsKeyring(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a, b := newEncrypting(t), newEncrypting(t)
	must(t, a.Promote(a.ctx, false))
	a.do("CREATE TABLE shop.cards (card INT PRIMARY KEY) ENCRYPTION = 'Y'", "INSERT INTO shop.cards VALUES (7)")
	var stream bytes.Buffer
	must(t, a.Send(a.ctx, &stream))
	if err := b.Replace(b.ctx, bytes.NewReader(stream.Bytes()[:stream.Len()/2])); err == nil || strings.Contains(err.Error(), "keyring") {
		t.Errorf("a broken connection: %v", err)
	}
	must(t, b.Kill(b.ctx))
	keys, err := os.ReadFile(a.o.Data + "/keys")
	must(t, cmp.Or(err, os.WriteFile(b.o.Data+"/keys", keys, 0o600)))
	must(t, b.Replace(b.ctx, &stream))
	if card := b.get("SELECT card FROM shop.cards"); card != "7" {
		t.Errorf("the copy has %q", card)
	}
}

func TestAnEncryptedLogIsChecked(t *testing.T) {
	a, b := newEncryptingReplica(t)
	b.do("STOP REPLICA", "SET GLOBAL super_read_only = OFF", "ANALYZE TABLE shop.orders", "FLUSH PRIVILEGES")
	must(t, b.Follow(b.ctx, a.peer, false))
	isSkip := func(p dbstate.Problem) bool { return strings.Contains(p.Text, "skipped by hand") }
	b.check() // the search begins here
	a.do("SET binlog_transaction_compression = ON", "UPDATE shop.orders SET id = id + 1000 WHERE id > 1")
	b.await("it has applied that", func() bool { return b.get("SELECT MAX(id) FROM shop.orders") == "1299" })
	if slices.ContainsFunc(b.check().Problems, isSkip) {
		t.Error("a skip is reported without one")
	}
	b.do("SET GLOBAL super_read_only = OFF", "SET gtid_next = '"+a.get("@@server_uuid")+":100000'", "BEGIN", "COMMIT",
		"SET gtid_next = AUTOMATIC")
	b.await("the skip is reported", func() bool { return slices.ContainsFunc(b.check().Problems, isSkip) })
	a.do("SET gtid_next = '"+a.get("@@server_uuid")+":100000'", "BEGIN", "COMMIT", "SET gtid_next = AUTOMATIC")

	b.do("STOP REPLICA", "SET GLOBAL super_read_only = OFF", "DELETE FROM shop.orders WHERE id = 1")
	fails(t, b.Follow(b.ctx, a.peer, false), "mysqlbinlog --read-from-remote-server")
}

func TestEventsInOtherCharacterSets(t *testing.T) {
	tier.Long(t)
	a, b, _ := newPair(t, "")
	const definer = "app@localhost"
	for _, e := range drivertest.ForeignEvents {
		a.do(e.Create(definer)...)
	}
	must(t, a.Upkeep(a.ctx, dbstate.RecordEvents))
	must(t, a.Demote(a.ctx, true))
	b.takeOver()
	for _, e := range drivertest.ForeignEvents {
		b.await(e.Name+" is enabled", func() bool { return b.get(e.Enabled(definer)) == "1" })
	}
	must(t, a.Follow(a.ctx, b.peer, true))
	a.await("it has applied those statements", func() bool { return a.get("@@gtid_executed") == b.get("@@gtid_executed") })
}

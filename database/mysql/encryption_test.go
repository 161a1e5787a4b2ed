//go:build linux

package mysql

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/test/mysqld"
	"github.com/solevip/solevip/test/tier"
)

func TestAnEncryptedLogIsChecked(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a, b := newServer(t, ""), newNode(t, "binlog_encryption = ON\nplugin_dir = DIR/plugin")
	must(t, os.CopyFS(b.o.Data, os.DirFS(template(t))))
	mysqld.UseKeyring(t, b.dir, b.dir, b.dir+"/control", b.dir+"/keys")
	b.start()
	must(t, a.Open(a.ctx, false))
	must(t, b.Follow(b.ctx, a.peer, false))
	for range 300 { // more events than one listing has
		a.do("INSERT INTO shop.orders SELECT COUNT(*), '' FROM shop.orders")
	}
	b.await("it has applied everything", func() bool { return b.get("SELECT COUNT(*) FROM shop.orders") == "300" })
	b.do("STOP REPLICA", "SET GLOBAL super_read_only = OFF", "ANALYZE TABLE shop.orders", "FLUSH PRIVILEGES")
	must(t, b.Follow(b.ctx, a.peer, false))
	isSkip := func(p database.Problem) bool { return strings.Contains(p.Text, "skipped by hand") }
	b.look() // the search begins here
	a.do("SET binlog_transaction_compression = ON", "UPDATE shop.orders SET id = id + 1000 WHERE id > 1")
	b.await("it has applied that", func() bool { return b.get("SELECT MAX(id) FROM shop.orders") == "1299" })
	if slices.ContainsFunc(b.look().Problems, isSkip) {
		t.Error("a skip is reported without one")
	}
	b.do("SET GLOBAL super_read_only = OFF", "SET gtid_next = '"+a.get("@@server_uuid")+":100000'", "BEGIN", "COMMIT",
		"SET gtid_next = AUTOMATIC")
	b.await("the skip is reported", func() bool { return slices.ContainsFunc(b.look().Problems, isSkip) })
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
	must(t, a.Close(a.ctx, true))
	b.takeOver()
	for _, e := range drivertest.ForeignEvents {
		b.await(e.Name+" is enabled", func() bool { return b.get(e.Enabled(definer)) == "1" })
	}
	must(t, a.Follow(a.ctx, b.peer, true))
	a.await("it has applied those statements", func() bool { return a.get("@@gtid_executed") == b.get("@@gtid_executed") })
}

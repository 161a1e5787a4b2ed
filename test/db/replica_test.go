package db_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// A server that is no member copies from the address, as docs/database-replicas.md says, and so from whoever
// writes. Nobody has to tell it when that changes.
func TestAFurtherReplicaFollowsTheAddress(t *testing.T) {
	tier.Long(t)
	if !*all || *inProduction {
		tier.Skip(t, tier.Elsewhere, "make test-db plays it; in production every scenario has such a replica")
	}
	t.Parallel()
	b := newBed(t, builtIn{}, options{})
	primary, third := b.primaryNode(), "arb"
	b.must(mariaDB{}.furnish(b.Own(third, private), lab.Node{Name: third, Priority: 77}))
	copying := []string{"mariadb-backup", "--no-defaults", "--user=root", "--socket=" + private + "/mysqld.sock", "--target-dir=" + private + "/third"}
	for _, stage := range [][]string{{"--backup", "--datadir=" + private + "/data"}, {"--prepare"}} {
		if _, err := b.RunOn(t.Context(), primary, append(copying, stage...)...); err != nil {
			t.Fatal(err)
		}
	}
	b.must(os.CopyFS(b.file(third, "data"), os.DirFS(b.file(primary, "third"))))
	named, err := filepath.Glob(b.file(third, "data", "*_binlog_info")) // by the release
	if err != nil || len(named) != 1 {
		t.Fatalf("where the copy ends: %v, %v", named, err)
	}
	info, err := os.ReadFile(named[0])
	b.must(err)
	fields := strings.Fields(string(info))
	if _, err := b.RunOn(t.Context(), third, private+"/server", "start"); err != nil {
		t.Fatal(err)
	}
	b.must(b.up(third))
	_, err = b.do(primary, "CREATE USER further@'%' IDENTIFIED BY 'its own'", "GRANT REPLICATION SLAVE ON *.* TO further@'%'")
	b.must(err)
	_, err = b.do(third, "SET GLOBAL gtid_slave_pos = '"+fields[len(fields)-1]+"'",
		"CHANGE MASTER TO MASTER_HOST = '"+lab.VIP.String()+"', MASTER_PORT = 3306, MASTER_USER = 'further', MASTER_PASSWORD = 'its own', "+
			"MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1", "START SLAVE")
	b.must(err)
	has := func(when string) {
		t.Helper()
		b.more(300)
		acks := b.acked()
		b.await("the further replica has every acknowledged write "+when, func() bool { return len(b.rows(third).lost(acks)) == 0 })
	}
	has("at the beginning")
	b.must(b.PowerOff(primary))
	b.takenBy(lab.Other(primary))
	has("after the primary died")
}

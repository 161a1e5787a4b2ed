//go:build linux

package examples_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// newMySQL finds the server that "test/setup-mysql.sh unstable" unpacks.
func newMySQL(t *testing.T, options ...string) *pair {
	t.Helper()
	root := os.Getenv("SOLEVIP_MYSQL")
	if root == "" {
		cache, _ := os.UserCacheDir()
		root = filepath.Join(cache, "solevip/mysql")
	}
	if _, err := os.Stat(filepath.Join(root, "usr/sbin/mysqld")); err != nil {
		need.Missing(t, "needs MySQL in %s (SOLEVIP_MYSQL names another folder): run test/setup-mysql.sh unstable", root)
	}
	need.Mounts(t)
	// Its first start takes longest, so what comes of that is kept.
	seed := filepath.Join(root, "var/lib/solevip-seed")
	if _, err := os.Stat(seed); err != nil {
		out, err := exec.Command("chroot", root, "mysqld", "--no-defaults", "--initialize-insecure", "--user=root", "--datadir=/var/lib/solevip-new").CombinedOutput()
		if err = errors.Join(err, os.Rename(filepath.Join(root, "var/lib/solevip-new"), seed)); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	inside, err := os.MkdirTemp(filepath.Join(root, "tmp"), "db")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(inside) })
	dir := filepath.Join("/tmp", filepath.Base(inside)) // the same path on both sides
	client := t.TempDir()
	script := "#!/bin/sh\nexec chroot " + root + " /usr/bin/mysql \"$@\"\n"
	if err := writeProgram(filepath.Join(client, "mysql"), script); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(inside, dir); err != nil {
		t.Fatal(err)
	}
	return newPair(t, dir, kind{
		hook:    "../../packaging/examples/mysql.sh",
		client:  client,
		install: func(data string) error { return os.CopyFS(data, os.DirFS(seed)) },
		start: []string{"chroot", root, "mysqld", "--no-defaults", "--super-read-only", "--gtid-mode=ON", "--enforce-gtid-consistency=ON", "--mysqlx=OFF",
			"--secure-file-priv=", "--plugin-load-add=semisync_source.so", "--plugin-load-add=semisync_replica.so"},
		user: "CREATE USER copy@'127.0.0.1' IDENTIFIED BY 'copy'",
		follow: "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = %d, SOURCE_USER = 'copy', SOURCE_PASSWORD = 'copy', " +
			"SOURCE_AUTO_POSITION = 1, GET_SOURCE_PUBLIC_KEY = 1, SOURCE_CONNECT_RETRY = 1, SOURCE_RETRY_COUNT = 86400",
		slowly:    "CHANGE REPLICATION SOURCE TO SOURCE_CONNECT_RETRY = 60",
		connected: "Replica_IO_Running",
	}, options)
}

func TestMySQL(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := newMySQL(t, "--loose-rpl-semi-sync-source-enabled=ON", "--loose-rpl-semi-sync-replica-enabled=ON", "--loose-rpl-semi-sync-source-timeout=31536000000")
	p.story("SET GLOBAL rpl_semi_sync_replica_enabled = OFF", "SET GLOBAL rpl_semi_sync_source_enabled = OFF")
}

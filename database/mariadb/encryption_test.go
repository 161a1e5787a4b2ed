package mariadb

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/mariadbd"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// encrypting returns the options of a server that encrypts everything, and the path of its key file.
func encrypting(t *testing.T) (options []string, keys string) {
	plugins, err := mariadbd.PluginDir()
	need.Available(t, err)
	if os.Getenv("SOLEVIP_MARIADB") != "" {
		tier.Skip(t, tier.Inapplicable, "the other release has no key management plugin")
	}
	keys = t.TempDir() + "/keys"
	must(t, os.WriteFile(keys, []byte("1;"+strings.Repeat("5a", 32)+"\n"), 0o600))
	return []string{"--plugin-dir=" + plugins, "--plugin-load-add=file_key_management",
		"--file-key-management-filename=" + keys, "--innodb-encrypt-tables",
		"--innodb-encrypt-log", "--aria-encrypt-tables", "--encrypt-binlog"}, keys
}

func TestACopyHasThePrimarysLayoutAndThisServersKeyFile(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "mariadb-backup")
	t.Parallel()
	layout := []string{"--innodb-page-size=32k", "--innodb-data-file-path=ibdata1:12M\\;ibdata2:12M:autoextend"}
	start := func(name string, id int, options []string) *node {
		n := newNode(t, name, id, append(options, layout...)...)
		data, err := os.Readlink(n.o.Data)
		if err != nil {
			data = n.o.Data
		}
		must(t, errors.Join(os.RemoveAll(data), os.Mkdir(data, 0o700)))
		must(t, mariadbd.Initialize(data, layout[0], strings.ReplaceAll(layout[1], `\`, "")))
		must(t, n.Start(n.ctx(), database.Primary))
		return n
	}
	ofA, keysOfA := encrypting(t)
	ofB, keysOfB := encrypting(t)
	a, b := start("a", 1, ofA), start("b", 2, ofB)
	a.do("CREATE DATABASE shop", "CREATE TABLE shop.cards AS SELECT 'secret' AS card",
		"CREATE TABLE shop.aria ENGINE = Aria AS SELECT 'secret' AS card")
	settings, err := a.Settings(a.ctx())
	if err != nil || strings.Contains(fmt.Sprint(settings), "file_key_management_filekey") {
		t.Errorf("the key file's password is among the settings for peers, or: %v", err)
	}
	var copied strings.Builder
	must(t, a.Send(a.ctx(), &copied))
	must(t, os.Remove(keysOfA)) // as on another machine

	half := strings.NewReader(copied.String()[:copied.Len()/2])
	if err := b.Replace(b.ctx(), half); err == nil || strings.Contains(err.Error(), "key file") {
		t.Errorf("a broken connection: %v", err)
	}
	must(t, os.Rename(keysOfB, keysOfB+".away"))
	if err := b.Replace(b.ctx(), strings.NewReader(copied.String())); !strings.Contains(fmt.Sprint(err), "primary's key file") {
		t.Errorf("without the keys: %v", err)
	}
	must(t, os.Rename(keysOfB+".away", keysOfB))
	must(t, b.Replace(b.ctx(), strings.NewReader(copied.String())))
	if got := b.get("SELECT card FROM shop.cards JOIN shop.aria USING (card)"); got != "secret" {
		t.Errorf("the copy has %q", got)
	}
	if _, err := os.Stat(b.o.Data + "/" + backupOptions); err == nil {
		t.Error("the file that may have the key file's password stays beside the data")
	}
}

func TestAServerWithoutATablesKeyFailsItsRehearsal(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	options, keys := encrypting(t)
	first, err := os.ReadFile(keys)
	must(t, err)
	n := newNode(t, "a", 1, append(options, "--innodb-fast-shutdown=0")...)
	startWith := func(second string) {
		must(t, os.WriteFile(keys, append(first, second...), 0o600))
		must(t, n.Start(n.ctx(), database.Replica))
	}
	right := "2;" + strings.Repeat("6b", 32) + "\n"
	startWith(right)
	n.do("CREATE TABLE shop.cards ENCRYPTION_KEY_ID = 2 AS SELECT 'secret' AS card")
	for _, second := range []string{"", "2;" + strings.Repeat("7c", 32) + "\n"} {
		must(t, n.host.Stop(n.ctx()))
		startWith(second)
		drivertest.Finds(t, n, problem.DataUnreadable, "shop.cards")
	}
	must(t, n.host.Stop(n.ctx()))
	startWith(right)
	drivertest.Passes(t, n)
}

// A backup's options can name any library, so root must not run the program that reads them.
func TestABackupIsPreparedAsTheServersUser(t *testing.T) {
	tier.Lab(t)
	need.OtherUsers(t)
	const nobody = 65534
	dir, err := os.MkdirTemp("/tmp", "mdb")
	must(t, err)
	defer os.RemoveAll(dir)
	program(dir+"/mariadb-backup", `echo "[00] user $(id -u)"; exit 1`)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	data := dir + "/data"
	must(t, errors.Join(os.Chmod(dir, 0o755), os.Mkdir(data, 0o700), os.Chown(data, nobody, nobody)))
	s, err := New(Options{Socket: dir + "/sock", Data: data, Control: "/bin/true"})
	must(t, err)
	defer s.Stop()
	swap := s.seeder.data.exchange()
	must(t, swap.Prepare(local.Layout{}))
	must(t, swap.InFresh(func(dir *os.Root) error { return dir.WriteFile(backupOptions, nil, 0o600) }))
	if err := s.seeder.prepare(t.Context(), swap); !strings.Contains(fmt.Sprint(err), fmt.Sprint("user ", nobody)) {
		t.Errorf("got %v", err)
	}
}

// The log is too long to be listed as a whole.
func TestASkipShowsInAnEncryptedLog(t *testing.T) {
	tier.Lab(t)
	options, _ := encrypting(t)
	a, b := newPair(t, options...)
	a.do("CREATE TABLE shop.bulk AS SELECT REPEAT('x', 100000) AS filling FROM shop.seq_1_to_200")
	b.applies(a, 1)
	b.expectNoGap()
	b.do("STOP SLAVE SQL_THREAD")
	b.check()
	for id := range 400 { // more events than one listing has
		a.do(fmt.Sprintf("INSERT INTO shop.orders VALUES (%d, '')", id))
	}
	b.do("START SLAVE SQL_THREAD")
	b.applies(a, 2)
	b.do("STOP SLAVE SQL_THREAD", "START SLAVE SQL_THREAD")
	b.expectNoGap()

	b.do("STOP SLAVE SQL_THREAD")
	a.do("DELETE FROM shop.orders WHERE id = 1", "DELETE FROM shop.orders WHERE id = 2")
	b.do("SET GLOBAL sql_slave_skip_counter = 1", "START SLAVE SQL_THREAD")
	b.applies(a, 3)
	b.await("the skip is reported",
		func() bool { return strings.Contains(text(b.check()), "has skipped transactions") })
}

func TestEncryptedLogs(t *testing.T) {
	tier.Lab(t)
	options, _ := encrypting(t)
	a, b := newPair(t, options...)
	pauseReplay(a, b)
	a.count(2500) // more events than one listing has
	must(t, a.Kill(a.ctx()))
	b.crashAndStart(database.Replica)
	if n := b.promoteAndCount(); n != "2500" {
		t.Fatalf("the relay log gave %s of 2500 commits", n)
	}
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, a.Follow(a.ctx(), b.peer, true))
	b.count(2000)
	a.await("it has applied everything", func() bool { return a.get("SELECT n FROM shop.counter") == "4500" })

	a.do("STOP SLAVE", "ANALYZE TABLE shop.orders")
	must(t, a.Follow(a.ctx(), b.peer, true))
	a.do("STOP SLAVE", "INSERT INTO shop.orders VALUES (1, 'secret')")
	errant, is := errors.AsType[*database.Errant](a.Follow(a.ctx(), b.peer, true))
	if !is || !strings.Contains(errant.Rows.Reveal(), "'secret'") || !strings.Contains(errant.Detail, "shop.orders; not saved") {
		t.Errorf("got %+v", errant)
	}
}

package db_test

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/mariadbd"
	"github.com/solevip/solevip/test/kit/mysqld"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestEncryptionAtRest follows "Encryption at rest" in docs/mysql.md, with all tables and logs encrypted.
func TestEncryptionAtRest(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, 0, withBinaryLog, encrypts{}, scenario{name: "failover and rejoin and rebuild",
		befall: inTurn(rejoinsEncrypted, errantRowStaysSecret)})
}

// encrypts keeps the keys in a folder of the data directory, where a rebuild could lose them.
type encrypts struct{ builtIn }

const (
	keyFile   = "data/.keys/file"
	plaintext = "a customer's card number"
)

func (b *bed) isMySQL() bool { _, is := b.engine.(mySQL); return is }

func (encrypts) settings(e engine) string {
	if _, is := e.(mySQL); is {
		return `plugin_dir = /srv/plugin
default_table_encryption = ON
innodb_redo_log_encrypt = ON
innodb_undo_log_encrypt = ON
binlog_encryption = ON`
	}
	plugins, _ := mariadbd.PluginDir() // prepare reports the error
	return e.promise() + `
plugin_dir = ` + plugins + `
plugin_load_add = file_key_management
file_key_management_filename = /srv/` + keyFile + `
innodb_encrypt_tables = FORCE
innodb_encrypt_log = ON
aria_encrypt_tables = ON
encrypt_binlog = ON`
}

func (encrypts) prepare(b *bed) error {
	for _, node := range b.servers {
		b.must(os.Mkdir(filepath.Dir(b.file(node, keyFile)), 0o700))
		if b.isMySQL() {
			mysqld.UseKeyring(b.t, b.file(node), private, b.file(node, "server"), private+"/"+keyFile)
		} else {
			_, err := mariadbd.PluginDir()
			need.Available(b.t, err)
			b.must(os.WriteFile(b.file(node, keyFile), []byte("1;"+strings.Repeat("5a", 32)+"\n"), 0o600))
		}
	}
	return nil
}

// copyKeyring is the manual's step before MySQL's db init or db rebuild on a replica.
func (b *bed) copyKeyring(primary, replica string) {
	if b.isMySQL() {
		keys, err := os.ReadFile(b.file(primary, keyFile))
		b.must(err)
		b.must(os.WriteFile(b.file(replica, keyFile), keys, 0o600))
	}
}

func (encrypts) pair(b *bed) error {
	b.must(b.startServers())
	primary, replica := b.servers[0], b.servers[1]
	b.mustDo(primary, "CREATE TABLE shop.cards (n INT PRIMARY KEY, card TEXT)")
	if !b.isMySQL() {
		b.mustDo(primary, "CREATE TABLE shop.aria (card TEXT) ENGINE = Aria", `INSERT INTO shop.aria VALUES ("`+plaintext+`")`)
	}
	b.mustDo(primary, `INSERT INTO shop.cards VALUES (1, "`+plaintext+`")`)
	b.must(b.initFirst())
	if b.isMySQL() {
		b.failsWith(replica, "copy of the primary's keyring file", "db", "init", group, "--yes")
	}
	b.copyKeyring(primary, replica)
	return b.command(replica, "db", "init", group, "--yes")
}

// rejoinsEncrypted has the primary lose power with commits that nobody acknowledged. solevip can't cut
// those from MySQL's encrypted log.
func rejoinsEncrypted(b *bed, primary, standby string) {
	b.diesWithTail(primary, standby)
	b.answers(standby, "SELECT card FROM shop.cards WHERE n = 1", plaintext)
	b.must(b.PowerOn(primary))
	if b.isMySQL() {
		b.tells(primary, "db rebuild")
		b.copyKeyring(standby, primary)
		b.must(b.command(primary, "db", "rebuild", group, "--yes"))
	}
	b.rejoins(primary, standby)
}

var readCommand = regexp.MustCompile(`\S+binlog --read-from-remote-server .*? binlog\.\d+`)

func errantRowStaysSecret(b *bed, primary, standby string) {
	write := []string{`INSERT INTO shop.cards VALUES (2, "` + plaintext + `")`}
	if b.isMySQL() {
		b.mustDo(primary, "ALTER INSTANCE ROTATE INNODB MASTER KEY")
		write = append([]string{"SET GLOBAL super_read_only = OFF"}, write...)
	}
	b.insist(standby, write)
	b.must(b.PowerOff(standby)) // a replica's errant transactions are described when it reconnects
	b.must(b.PowerOn(standby))
	var command string
	b.await("db extra says how to read the transaction", func() bool {
		out, _ := b.ask(standby, "db", "extra", group)
		command = readCommand.FindString(out)
		return command != ""
	})
	b.shell(standby, command+` --user=root --socket=/srv/mysqld.sock | grep -F "$0"`, plaintext[len("a customer's "):])
	b.copyKeyring(primary, standby)
	b.must(b.command(standby, "db", "rebuild", group, "--yes"))
	b.whole()
	b.switchover(standby)
	b.answers(standby, "SELECT GROUP_CONCAT(card) FROM shop.cards", plaintext)
	if !b.isMySQL() {
		b.answers(standby, "SELECT card FROM shop.aria", plaintext)
	}
	for _, node := range b.servers {
		_ = filepath.WalkDir(b.file(node), func(path string, d os.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() || strings.HasPrefix(d.Name(), "aria_log") { // MariaDB can't encrypt that
				return nil // files come and go
			}
			if text, _ := os.ReadFile(path); bytes.Contains(text, []byte(plaintext)) {
				b.t.Errorf("%s has a row in plain text", path)
			}
			return nil
		})
	}
}

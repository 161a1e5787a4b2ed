// Package mysqld gives tests a real MySQL server: the one that test/setup-mysql.sh installed, or the
// installation that SOLEVIP_MYSQL names. It doesn't start or configure servers.
package mysqld

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/solevip/solevip/test/kit/rights"
)

// Small are lines for a server's file that make it start fast and need little memory.
const Small = `user = root
loose_mysqlx = OFF
secure_file_priv = NULL
innodb_buffer_pool_size = 32M
innodb_log_buffer_size = 4M
innodb_redo_log_capacity = 8M
innodb_use_native_aio = OFF
innodb_log_writer_threads = OFF
innodb_flush_method = fsync
performance_schema_instrument = '%=OFF'
performance_schema_instrument = 'statement/%=ON'
performance_schema_digests_size = 10
performance_schema_error_size = 0
performance_schema_events_statements_history_long_size = 10
`

// Root is the folder of an unpacked system, with usr/sbin/mysqld, or of an installation, with
// bin/mysqld.
func Root() (string, error) {
	cache, _ := os.UserCacheDir()
	root := cmp.Or(os.Getenv("SOLEVIP_MYSQL"), filepath.Join(cache, "solevip/mysql-8.4"))
	if first(root+"/usr/sbin/mysqld")+first(root+"/bin/mysqld") == "" {
		return "", fmt.Errorf("needs MySQL in %s (SOLEVIP_MYSQL names another folder): run test/setup-mysql.sh", root)
	}
	return root, rights.OtherUsers()
}

// Install makes mysqld and its client programs in a new directory, and puts that first in PATH.
func Install(bin string) error {
	root, err := Root()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(bin+"/loader", 0o755); err != nil {
		return err
	}
	server, clients := root+`/bin/mysqld "$@"`, root+"/bin/"
	if loader := first(root + "/usr/lib/*/ld-linux*"); loader != "" {
		// An unpacked system needs its own libraries. The link gives the process the server's name.
		if err := os.Symlink(loader, bin+"/loader/mysqld"); err != nil {
			return err
		}
		with := fmt.Sprintf("--library-path %s %s/usr", filepath.Dir(loader), root)
		server = fmt.Sprintf(`%s/loader/mysqld %s/sbin/mysqld "$@" --basedir=%s/usr`, bin, with, root)
		clients = fmt.Sprintf("%s %s/bin/", loader, with)
	}
	for _, name := range []string{"mysql", "mysqlbinlog", "mysqldump", "my_print_defaults"} {
		err = errors.Join(err, os.WriteFile(bin+"/"+name, []byte("#!/bin/sh\nexec "+clients+name+" \"$@\"\n"), 0o755))
	}
	return errors.Join(err,
		os.WriteFile(bin+"/mysqld", []byte("#!/bin/sh\nexec "+server+"\n"), 0o755),
		os.Setenv("PATH", bin+":"+os.Getenv("PATH")))
}

// Initialize makes the data of a new server. Each copy of them gets its own UUID when it starts.
func Initialize(dir string) error {
	tmp, err := os.MkdirTemp("", "mysql") // a server that starts deletes the temporary tables of others
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	if err := os.WriteFile(dir+".cnf", []byte("[mysqld]\n"+Small), 0o600); err != nil {
		return err
	}
	if out, err := exec.Command("mysqld", "--defaults-file="+dir+".cnf", "--initialize-insecure", "--datadir="+dir, "--tmpdir="+tmp).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return os.Remove(dir + "/auto.cnf")
}

func first(pattern string) string {
	found, _ := filepath.Glob(pattern)
	return cmp.Or(found...)
}

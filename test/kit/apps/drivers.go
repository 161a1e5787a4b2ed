package apps

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// What test/setup-clients.sh installs: the packages from npm, and a link to Node.js 26 or later.
const (
	installed   = "/var/cache/solevip/clients"
	nodeProgram = "/var/cache/solevip/node"
)

// Driver is a library through which applications reach a database.
type Driver struct {
	// Name is its row in the tables of docs/clients.md.
	Name string
	// id is the first argument of its program.
	id      string
	kinds   []string
	program func() ([]string, error)
}

var (
	postgreSQL = []string{"postgresql"}
	bothMySQLs = []string{"mariadb", "mysql"}
)

// Libpq is PostgreSQL's C library, which the program calls through psycopg2.
var Libpq = Driver{"libpq", "libpq", postgreSQL, python}

var drivers = []Driver{
	Libpq,
	{"pgJDBC", "pgjdbc", postgreSQL, java},
	{"pgx", "pgx", postgreSQL, golang},
	{"pg", "pg", postgreSQL, node},
	{"MariaDB Connector/J", "mariadb", []string{"mariadb"}, java},
	{"MariaDB Connector/J to MySQL", "mariadb", []string{"mysql"}, java},
	{"go-sql-driver", "mysql", bothMySQLs, golang},
	{"PyMySQL", "pymysql", bothMySQLs, python},
	{"mysql2", "mysql2", []string{"mariadb"}, node},
	{"mysql2 to MySQL", "mysql2", []string{"mysql"}, node},
}

// Drivers returns the drivers for a kind of database.
func Drivers(kind string) []Driver {
	return slices.DeleteFunc(slices.Clone(drivers), func(d Driver) bool { return !slices.Contains(d.kinds, kind) })
}

// Available returns an error if a driver is not installed.
func Available() error {
	for _, file := range append(jars(), "/usr/bin/javac", nodeProgram, installed+"/node_modules",
		"/usr/lib/python3/dist-packages/psycopg2", "/usr/lib/python3/dist-packages/pymysql") {
		if _, err := os.Stat(file); err != nil {
			return fmt.Errorf("needs the client drivers: run test/setup-clients.sh: %w", err)
		}
	}
	return nil
}

// source returns the path of a file of the repository, for a test in any of its packages.
func source(name string) string {
	dir, _ := os.Getwd() // a wrong path fails where it is used
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
	}
	return filepath.Join(dir, name)
}

func python() ([]string, error) {
	return []string{"/usr/bin/python3", source("test/kit/apps/programs/app.py")}, nil
}

func node() ([]string, error) {
	program := source("test/kit/apps/programs/app.js")
	return []string{"env", "NODE_PATH=" + installed + "/node_modules", nodeProgram, program}, nil
}

func jars() (paths []string) {
	for _, name := range []string{"HikariCP", "slf4j-api", "slf4j-nop", "postgresql", "mariadb-java-client"} {
		paths = append(paths, "/usr/share/java/"+name+".jar")
	}
	return paths
}

// The flags make the virtual machine cheap to start, and don't affect the drivers.
var java = sync.OnceValues(func() ([]string, error) {
	dir := source("bin/apps")
	classes := strings.Join(append(jars(), dir), ":")
	err := compile("javac", "-cp", classes, "-d", dir, source("test/kit/apps/programs/App.java"))
	return []string{"java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-cp", classes, "App"}, err
})

var golang = sync.OnceValues(func() ([]string, error) {
	program := source("bin/apps/goapp")
	return []string{program}, compile("go", "build", "-buildvcs=false", "-o", program, source("test/kit/apps/goapp"))
})

func compile(argv ...string) error {
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(argv, " "), err, out)
	}
	return nil
}

// Build compiles the programs. Call it before a cluster runs, which the compilers could starve.
func Build() error {
	for _, d := range drivers {
		if _, err := d.program(); err != nil {
			return err
		}
	}
	return nil
}

package config

import (
	"strings"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// A health check has a schedule and one kind, such as tcp or script. Groups ([Check]) and real
// servers ([ServerCheck]) have different keys for the schedule, and each lists its own kinds. This
// file has what they share: the handling of kinds, and the kinds with the same keys.

// probe holds the keys of one kind of health check.
type probe interface {
	validate(rep *report.Report, path string)
}

// externalProbe is a probe that names a file, a variable or a program.
type externalProbe interface {
	resolve(rs *resolver, path string)
}

// checkKind is one of the kinds that a check may have.
type checkKind struct {
	key   string
	set   bool
	probe probe // nil if the tags say all about the kind's keys
}

// checkKinds lists every kind that a check may have. In a valid check exactly one is set.
type checkKinds []checkKind

// only returns the kind that is set. It returns the zero value if none or several are.
func (kinds checkKinds) only() (found checkKind) {
	for _, k := range kinds {
		switch {
		case k.set && found.set:
			return checkKind{}
		case k.set:
			found = k
		}
	}
	return found
}

// validate validates the keys of the kind, for the check at a path.
func (kinds checkKinds) validate(rep *report.Report, path string) {
	if k := kinds.only(); k.probe != nil {
		k.probe.validate(rep, path+"."+k.key)
	}
}

// resolve reads what the check at a path names. If that finds no problem and build is not nil, it
// calls build and reports the error.
func (kinds checkKinds) resolve(rs *resolver, path string, build func() error) {
	clean := rs.rep.Clean(path, func() {
		for _, k := range kinds {
			if p, ok := k.probe.(externalProbe); ok && k.set {
				p.resolve(rs, path+"."+k.key)
				return
			}
		}
	})
	if clean && build != nil {
		reportBuild(rs.rep, path+"."+kinds.only().key, build())
	}
}

// ScriptCheck runs a program.
type ScriptCheck struct {
	Path string   `mapstructure:"path" file:"true" required:"true" hint:"write the program's absolute path"`
	Args []string `mapstructure:"args" hint:"write args: [...]"`
	User string   `mapstructure:"user" computed:"the daemon's user"`
}

func (s *ScriptCheck) validate(rep *report.Report, path string) {
	validate.AbsolutePath(rep, path+".path", s.Path)
	validate.User(rep, path+".user", s.User)
}

func (s *ScriptCheck) resolve(rs *resolver, path string) {
	rs.programs.User(path+".user", s.User)
	rs.script(path, s.Path, s.Args, s.User)
}

// MySQLCheck queries a MySQL or MariaDB server.
type MySQLCheck struct {
	DSNFile  string `mapstructure:"dsn_file"`
	DSNEnv   string `mapstructure:"dsn_env"`
	DSN      Secret `mapstructure:"-"`
	ReadOnly string `mapstructure:"read_only" default:"any" oneof:"any on off"`
	Query    string `mapstructure:"query"`
	Expect   string `mapstructure:"expect" plain:"true"`
}

// PostgreSQLCheck queries a PostgreSQL server. It has the same keys.
type PostgreSQLCheck = MySQLCheck

const longestDSN = 4096 // bytes

// databaseProbe is a database check, with the examples that its hints give.
type databaseProbe struct {
	keys                    *MySQLCheck
	exampleFile, exampleDSN string
}

func mySQLProbe(c *MySQLCheck) probe {
	return databaseProbe{c, "/etc/solevip/mysql.dsn", "user:password@tcp(127.0.0.1:3306)/"}
}

func postgreSQLProbe(c *PostgreSQLCheck) probe {
	return databaseProbe{c, "/etc/solevip/postgresql.dsn", "postgresql://user:password@127.0.0.1/postgres"}
}

func (p databaseProbe) validate(rep *report.Report, path string) {
	c := p.keys
	switch {
	case (c.DSNFile == "") != (c.DSNEnv == ""):
		validate.AbsolutePath(rep, path+".dsn_file", c.DSNFile)
	case !rep.HasError(path):
		rep.Error(path, "needs exactly one of dsn_file and dsn_env", "write dsn_file: "+p.exampleFile+", and into the file "+p.exampleDSN)
	}
	if c.Expect != "" && c.Query == "" {
		rep.Error(path+".expect", "there is no query", "add query: SELECT ...")
	}
}

func (p databaseProbe) resolve(rs *resolver, path string) {
	switch c := p.keys; {
	case c.DSNFile != "":
		if b, ok := rs.files.Private(path+".dsn_file", c.DSNFile); ok {
			c.DSN = rs.secret(path+".dsn_file", "the DSN", strings.TrimSpace(string(b)), longestDSN)
		}
	case c.DSNEnv != "":
		if v, ok := rs.files.Variable(path+".dsn_env", c.DSNEnv); ok {
			c.DSN = rs.secret(path+".dsn_env", "the DSN", strings.TrimSpace(v), longestDSN)
		}
	}
}

// Package dbdriver constructs the [database.Driver] of each kind in [dbkind]. It decides nothing.
//
// To add a kind, implement that interface in a package below database, add its row to dbkind, and
// add its constructor here. This package's tests and TestEveryKindPlaysTheScenarios in test/db then
// name what is missing.
package dbdriver

import (
	"fmt"
	"log/slog"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/database/mariadb"
	"github.com/solevip/solevip/database/mysql"
	"github.com/solevip/solevip/database/postgresql"
	"github.com/solevip/solevip/internal/dbkind"
)

// constructors has one entry for each row of [dbkind.All].
var constructors = map[string]func(Options) (database.Driver, error){
	"mariadb": func(o Options) (database.Driver, error) { return mariadb.New(o.forMySQL()) },
	"mysql":   func(o Options) (database.Driver, error) { return mysql.New(o.forMySQL()) },
	"postgresql": func(o Options) (database.Driver, error) {
		return postgresql.New(postgresql.Options{
			Socket: o.Socket, Data: o.Data, Port: o.Port, Unit: o.Unit, Control: o.Control, User: o.User, Password: o.Password, Account: o.Account, Log: o.Log,
		})
	},
}

// Locators find the server of each kind.
var Locators = map[string]locate.Kind{"mariadb": locate.MariaDB, "mysql": locate.MySQL, "postgresql": locate.PostgreSQL}

// Options say where the server is. The driver finds on the node what is left empty.
type Options struct {
	locate.Place
	Control    string // the program that starts the server where there is no systemd
	User       string
	Password   string
	RoleFile   string // where the unit reads [database.Driver.Environment]
	Account    *account.Options
	Log        *slog.Logger
	HasBackup  bool // a rebuild_command is configured
	Unfenced   bool // a former primary may still run after a failover
	VerifyPort bool // Port came from the server, so it is not a proxy's
}

// New returns the driver of a kind. The server needn't run.
func New(kind string, o Options) (database.Driver, error) {
	if _, err := dbkind.Lookup(kind); err != nil {
		return nil, err
	}
	construct := constructors[kind]
	if construct == nil {
		return nil, fmt.Errorf("this build has no driver for %s", kind)
	}
	return construct(o)
}

// forMySQL also serves MariaDB, whose driver has the same options.
func (o Options) forMySQL() mysql.Options {
	return mysql.Options{
		Socket: o.Socket, Data: o.Data, Port: o.Port, Unit: o.Unit, Control: o.Control, VerifyPort: o.VerifyPort, Unfenced: o.Unfenced,
		User: o.User, Password: o.Password, RoleFile: o.RoleFile, HasBackup: o.HasBackup, Account: o.Account, Log: o.Log,
	}
}

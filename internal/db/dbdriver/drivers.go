package dbdriver

import (
	"fmt"
	"log/slog"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/mariadb"
	"github.com/solevip/solevip/database/mysql"
	"github.com/solevip/solevip/database/postgresql"
	"github.com/solevip/solevip/internal/db/dbkind"
	"github.com/solevip/solevip/internal/db/locate"
)

// constructors has one entry for each row of [dbkind.All].
var constructors = map[string]func(Options) (Driver, error){
	"mariadb": func(o Options) (Driver, error) { return mariadb.New(o.forMySQL()) },
	"mysql":   func(o Options) (Driver, error) { return mysql.New(o.forMySQL()) },
	"postgresql": func(o Options) (Driver, error) {
		return postgresql.New(postgresql.Options{
			Socket: o.Socket, Data: o.Data, Port: o.Port, Unit: o.Unit, Control: o.Control, User: o.User, Password: o.Password, Account: o.Account, Log: o.Log,
		})
	},
}

// Locators find the server of each kind.
var Locators = map[string]locate.Kind{"mariadb": locate.MariaDB, "mysql": locate.MySQL, "postgresql": locate.PostgreSQL}

// These are the optional abilities of each driver. Without this check a method with a wrong
// signature would compile, and never be called.
var (
	_ interface {
		Trimmer
		Renewer
		GapMarker
		Swapper
	} = (*mariadb.Server)(nil)
	_ interface {
		Trimmer
		Renewer
		GapMarker
		Swapper
		StopPreparer
	} = (*mysql.Server)(nil)
	_ interface {
		Flusher
		LimitOverrider
		RewindSource
	} = (*postgresql.Server)(nil)
)

// Options say where the server is. The driver finds on the node what is left empty.
type Options struct {
	locate.Place
	Control    string // the program that starts the server where there is no systemd
	User       string
	Password   string
	RoleFile   string // where the unit reads [Driver.Environment]
	Account    *account.Options
	Log        *slog.Logger
	HasBackup  bool // a rebuild_command is configured
	Unfenced   bool // a former primary may still run after a failover
	VerifyPort bool // Port came from the server, so it is not a proxy's
}

// New returns the driver of a kind. The server needn't run.
func New(kind string, o Options) (Driver, error) {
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

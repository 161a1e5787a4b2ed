package systemd

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/test/kit/nspawn"
)

// engine is what differs between the databases.
type engine struct {
	kind       nspawn.Database
	unit       string
	packages   string // those that an upgrade of the server replaces
	createShop string // shell commands that make the application's table and account
	shell      string // runs the statement that follows it, as the administrator
	isReadOnly string // a query that answers 1 or 0
	connect    func(context.Context, dialer) (session, error)
}

type dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// session is the application's connection to the address.
type session struct {
	execute func(ctx context.Context, statement string) error
	close   func()
}

func (e engine) sql(statement string) string { return fmt.Sprintf("%s '%s'", e.shell, statement) }

var engines = []engine{{
	kind: nspawn.MariaDB, unit: "mariadb.service", packages: "mariadb-server mariadb-server-core",
	createShop: `systemctl is-active mariadb.socket # as on every machine that was rebooted once
		mariadb -e "create database shop; create table shop.t (n bigint primary key); insert into shop.t values (0);
			create user app identified by 'app'; grant insert on shop.* to app"`,
	shell:      "mariadb -NB shop -e",
	isReadOnly: "select @@read_only + 0",
	connect:    connectMariaDB,
}, {
	kind: nspawn.MySQL, unit: "mysql.service", packages: "/var/cache/apt/archives/mysql-server*.deb",
	createShop: `mysql -e "create database shop; create table shop.t (n bigint primary key); insert into shop.t values (0);
			create user app identified by 'app'; grant insert on shop.* to app"`,
	shell:      "mysql -NB shop -e",
	isReadOnly: "select @@super_read_only + 0",
	connect:    connectMariaDB,
}, {
	kind: nspawn.PostgreSQL, unit: "postgresql@15-main.service", packages: "postgresql-15",
	createShop: `cd /
		runuser -u postgres -- psql -q -v ON_ERROR_STOP=1 -c "create user app password 'app'" -c 'create database shop owner app' \
			-c '\c shop' -c 'set role app' -c 'create table t (n bigint primary key); insert into t values (0)'
		echo 'host shop app 10.0.0.0/24 scram-sha-256' >>/etc/postgresql/15/main/pg_hba.conf
		systemctl reload postgresql@15-main`,
	shell:      "cd /; runuser -u postgres -- psql -qAt shop -c",
	isReadOnly: "select current_setting($$transaction_read_only$$)::bool::int",
	connect:    connectPostgreSQL,
}}

func engineOf(kind nspawn.Database) engine {
	return engines[slices.IndexFunc(engines, func(e engine) bool { return e.kind == kind })]
}

func connectMariaDB(ctx context.Context, dial dialer) (session, error) {
	config := mysql.NewConfig()
	config.Net, config.Addr, config.User, config.Passwd, config.DBName = "tcp", address+":3306", "app", "app", "shop"
	config.DialFunc, config.Logger = dial, &mysql.NopLogger{}
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return session{}, err
	}
	conn, err := connector.Connect(ctx)
	if err != nil {
		return session{}, err
	}
	return session{
		execute: func(ctx context.Context, statement string) error {
			_, err := conn.(driver.ExecerContext).ExecContext(ctx, statement, nil)
			return err
		},
		close: func() { conn.Close() },
	}, nil
}

func connectPostgreSQL(ctx context.Context, dial dialer) (session, error) {
	config, err := pgconn.ParseConfig("postgres://app:app@" + address + ":5432/shop?sslmode=disable")
	if err != nil {
		return session{}, err
	}
	// The driver dials again to cancel a statement that timed out. The promise assumes that nobody does.
	dialled := false
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		if dialled {
			return nil, errors.New("this client cancels nothing")
		}
		dialled = true
		return dial(ctx, network, address)
	}
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return session{}, err
	}
	return session{
		execute: func(ctx context.Context, statement string) error { return conn.Exec(ctx, statement).Close() },
		close:   func() { conn.Conn().Close() },
	}, nil
}

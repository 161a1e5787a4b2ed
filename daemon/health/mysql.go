package health

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/mask"
)

// MySQL connects anew each time, and asks whether the server may be written to, or a question of the operator's.
type MySQL struct {
	dsn      *mysql.Config
	readOnly *bool
	query    string
	expect   string
}

// MySQLOptions are what a [MySQL] check asks.
type MySQLOptions struct {
	DSN      string // a secret: user:password@tcp(127.0.0.1:3306)/
	ReadOnly *bool  // what @@global.read_only must be; nil: anything
	Query    string // one that returns a row; empty: none
	Expect   string // its first column; empty: a row is enough
}

// NewMySQL refuses what can't be a server's address, without repeating it.
func NewMySQL(o MySQLOptions) (MySQL, error) {
	c, err := mysql.ParseDSN(o.DSN)
	if err != nil {
		return MySQL{}, problem.Mistake("the DSN is invalid", "write user:password@tcp(127.0.0.1:3306)/ or user:password@unix(/run/mysqld/mysqld.sock)/")
	}
	c.Logger = &mysql.NopLogger{}
	return MySQL{dsn: c, readOnly: o.ReadOnly, query: o.Query, expect: o.Expect}, nil
}

// At returns the same check of another server than the DSN names.
func (p MySQL) At(address string, from Source) MySQL {
	p.dsn = p.dsn.Clone()
	p.dsn.Net, p.dsn.Addr, p.dsn.DialFunc = "tcp", address, from.dialer("tcp").DialContext
	return p
}

func (p MySQL) Probe(ctx context.Context) error {
	err := p.probe(ctx)
	if err == nil {
		return nil
	}
	if errors.Is(err, mysql.ErrCleartextPassword) { // the driver would advise to allow that
		return errors.New("the server asks for the password in clear text, and it was not sent; use an account with password hashing, or check that this is the right server")
	}
	if text := mask.Secrets(err.Error(), []string{p.dsn.Passwd}); text != err.Error() { // a server, or a proxy before it, may repeat it
		return errors.New(text)
	}
	return err
}

func (p MySQL) probe(ctx context.Context) error {
	connector, err := mysql.NewConnector(p.dsn)
	if err != nil {
		return errors.New("the DSN is invalid")
	}
	db := sql.OpenDB(connector)
	defer db.Close()
	if err := db.PingContext(ctx); err != nil {
		return err
	}
	if p.readOnly != nil {
		var says string // 0 or 1; newer servers have words, of which all but OFF refuse writes
		if err := db.QueryRowContext(ctx, "SELECT @@global.read_only").Scan(&says); err != nil {
			return fmt.Errorf("read_only: %w", err)
		}
		on := says != "0" && !strings.EqualFold(says, "OFF")
		if on != *p.readOnly {
			return wrongRole(fmt.Errorf("read_only is %t", on), *p.readOnly)
		}
	}
	return p.ask(ctx, db)
}

// ask puts the operator's question.
func (p MySQL) ask(ctx context.Context, db *sql.DB) error {
	if p.query == "" {
		return nil
	}
	rows, err := db.QueryContext(ctx, p.query)
	if err != nil {
		return mysqlQueryError(err)
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return fmt.Errorf("query: %w", err)
	}
	if len(columns) == 0 || !rows.Next() {
		if err := rows.Err(); err != nil {
			return mysqlQueryError(err)
		}
		return errors.New("the query returned no row")
	}
	values := make([]any, len(columns))
	for i := range values {
		values[i] = new(sql.RawBytes)
	}
	if err := rows.Scan(values...); err != nil {
		return fmt.Errorf("query: %w", err)
	}
	if got := string(*values[0].(*sql.RawBytes)); p.expect != "" && got != p.expect {
		return unexpected(got, p.expect)
	}
	return nil
}

// mysqlNamesOnly are the errors whose messages hold no values: missing rights, databases, tables
// and columns, and a server that is not ready, closed or locked.
var mysqlNamesOnly = []uint16{1044, 1046, 1047, 1049, 1053, 1054, 1142, 1143, 1146, 1205, 1227, 1290, 1317}

func mysqlQueryError(err error) error {
	if e, refused := errors.AsType[*mysql.MySQLError](err); refused && !slices.Contains(mysqlNamesOnly, e.Number) {
		return refusedQuery(fmt.Sprintf("error %d", e.Number))
	}
	return fmt.Errorf("query: %w", err)
}

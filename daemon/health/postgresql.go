package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/mask"
)

// PostgreSQL logs in anew each time. It can also ask whether the server takes writes, and run a
// query of the operator's.
type PostgreSQL struct {
	config *pgconn.Config
	o      PostgreSQLOptions
}

// PostgreSQLOptions are those of MySQL. The DSN is a connection string as libpq has them, and
// ReadOnly is true of a standby and of a server with default_transaction_read_only.
type PostgreSQLOptions = MySQLOptions

// NewPostgreSQL refuses a DSN that can't be used, without repeating it.
func NewPostgreSQL(o PostgreSQLOptions) (PostgreSQL, error) {
	c, err := pgconn.ParseConfig(o.DSN)
	if err != nil {
		return PostgreSQL{}, problem.Mistake("the DSN is not a connection string, or names a file that can't be read",
			"write postgresql://user:password@127.0.0.1/postgres or host=/run/postgresql user=solevip dbname=postgres")
	}
	if c.RuntimeParams["application_name"] == "" {
		c.RuntimeParams["application_name"] = "solevip check"
	}
	return PostgreSQL{c, o}, nil
}

func (p PostgreSQL) Probe(ctx context.Context) error {
	err := p.probe(ctx)
	if err == nil {
		return nil
	}
	// The driver writes a line for each attempt, with TLS and without.
	text := strings.Join(strings.Fields(mask.Secrets(err.Error(), []string{p.config.Password})), " ")
	if text != err.Error() {
		return errors.New(text)
	}
	return err
}

func (p PostgreSQL) probe(ctx context.Context) error {
	c, err := pgconn.ConnectConfig(ctx, p.config)
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	// This is always asked, because a connection pooler lets clients in while its server is down.
	readOnly, err := firstValue(ctx, c, "SHOW transaction_read_only")
	switch {
	case err != nil:
		return err
	case p.o.ReadOnly != nil && *p.o.ReadOnly != (readOnly == "on"):
		return wrongRole(fmt.Errorf("transaction_read_only is %s", readOnly), *p.o.ReadOnly)
	case p.o.Query == "":
		return nil
	}
	got, err := firstValue(ctx, c, p.o.Query)
	if err == nil && p.o.Expect != "" && got != p.o.Expect {
		return unexpected(got, p.o.Expect)
	}
	return err
}

// firstValue is the first column of a query's first row, as psql prints it.
func firstValue(ctx context.Context, c *pgconn.PgConn, query string) (value string, err error) {
	rows := c.ExecParams(ctx, query, nil, nil, nil, nil)
	found := rows.NextRow() && len(rows.Values()) > 0
	if found {
		value = string(rows.Values()[0])
	}
	if _, err := rows.Close(); err != nil {
		return "", postgresQueryError(err)
	}
	if !found {
		return "", errors.New("the query returned no row")
	}
	return value, nil
}

// postgresNamesOnly is as [mysqlNamesOnly]. The class 08 is that of a pooler without a server.
var postgresNamesOnly = []string{"08006", "08P01", "25006", "3F000", "42501", "42703", "42883", "42P01", "55P03", "57014", "57P01", "57P03"}

func postgresQueryError(err error) error {
	switch e, refused := errors.AsType[*pgconn.PgError](err); {
	case !refused || slices.Contains(postgresNamesOnly, e.Code):
		return fmt.Errorf("query: %w", err)
	case e.Code == "42601":
		return refusedQuery("syntax error")
	default:
		return refusedQuery("SQLSTATE " + e.Code)
	}
}

package dbprobe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

func postgreSQLTarget(l location) (*Target, error) {
	addresses := strings.Split(l.params.Get("hostaddr"), ",")
	if slices.Equal(l.hosts, []string{""}) {
		l.hosts = make([]string, len(addresses))
	}
	for key, value := range map[string]string{"user": l.user, "dbname": l.database} {
		if value != "" && !l.params.Has(key) {
			l.params.Set(key, value)
		}
	}
	l.params.Set("target_session_attrs", "read-write") // for a list in PGHOST, which pgconn tries itself
	t := &Target{dialect: dialect{
		readOnly: "SHOW transaction_read_only", schema: "SELECT quote_ident(current_schema())", sleep: "SELECT pg_sleep(1)",
		grant:        "GRANT CREATE ON SCHEMA %s TO ACCOUNT",
		identity:     "SELECT extract(epoch FROM pg_postmaster_start_time())",
		publications: "SELECT pubname FROM pg_publication_tables WHERE tablename = '%s'",
	}}
	if l.params.Has("hostaddr") && len(addresses) != len(l.hosts) {
		return nil, errAddressCount
	}
	for i, host := range l.hosts { // each has its own line in .pgpass
		if l.params.Has("hostaddr") {
			l.params.Set("hostaddr", addresses[i])
		}
		config, err := parsePostgreSQL(host, l.params)
		if err != nil {
			return nil, err
		}
		t.servers = append(t.servers, server{
			address:  net.JoinHostPort(config.Host, strconv.Itoa(int(config.Port))),
			password: config.Password,
			open: func(ctx context.Context, password string) (session, error) {
				config := config.Copy()
				config.Password = password
				c, err := pgconn.ConnectConfig(ctx, config)
				return postgreSQLSession{c}, postgreSQLError(err)
			},
		})
	}
	return t, nil
}

type postgreSQLSession struct{ *pgconn.PgConn }

func (s postgreSQLSession) query(ctx context.Context, statement string) (column []string, err error) {
	results, err := s.Exec(ctx, statement).ReadAll()
	for _, result := range results {
		for _, row := range result.Rows {
			column = append(column, string(row[0]))
		}
	}
	return column, postgreSQLError(err)
}

// pooled relies on a pooler's making up the process ID that a client gets at its login.
func (s postgreSQLSession) pooled(ctx context.Context) bool {
	pid, err := s.query(ctx, "SELECT pg_backend_pid()")
	return err == nil && strings.Join(pid, "") != fmt.Sprint(s.PID())
}

func (s postgreSQLSession) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	s.Close(ctx)
}

func postgreSQLError(err error) error {
	if e, is := errors.AsType[*pgconn.ConnectError](err); is {
		err = e.Unwrap()
		if attempts, is := err.(interface{ Unwrap() []error }); is { // with TLS and without
			all := attempts.Unwrap()
			err = all[len(all)-1]
			if e, answered := errors.AsType[*pgconn.PgError](errors.Join(all...)); answered {
				err = e
			}
		}
	}
	if e, is := errors.AsType[*net.OpError](err); is && e.Op == "dial" {
		return e.Err
	}
	switch e, answered := errors.AsType[*pgconn.PgError](err); {
	case errors.Is(err, pgconn.ErrReadOnlyConnection):
		return errReadOnly
	case !answered:
		return err
	case e.Code == "28P01", e.Code == "08P01" && strings.Contains(e.Message, "authentication failed"): // PgBouncer's
		return fmt.Errorf("%w: %s", ErrLoginRejected, e.Message)
	case e.Code == "42P01":
		return errNoTable
	case e.SeverityUnlocalized == "ERROR":
		return fmt.Errorf("%w: %s", errRefused, e.Message)
	}
	return err
}

package dbprobe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

func postgreSQLTarget(l location) (*Target, error) {
	dialer, err := libpqDialer(l)
	if err != nil {
		return nil, err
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
	for _, host := range l.hosts { // each has its own line in .pgpass
		config, err := parsePostgreSQL(host, l.params)
		if err != nil {
			return nil, err
		}
		config.DialFunc = dialer.DialContext
		config.RuntimeParams["application_name"] = cmp.Or(config.RuntimeParams["application_name"], "solevip db probe")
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

func parsePostgreSQL(host string, params url.Values) (*pgconn.Config, error) {
	config, err := pgconn.ParseConfig("postgresql://" + host + "/?" + strings.ReplaceAll(params.Encode(), "+", "%20"))
	if e, is := errors.AsType[*pgconn.ParseConfigError](err); is {
		e.ConnString = host // in place of a URL that the user didn't write
	}
	return config, err
}

// libpqDialer applies libpq's TCP parameters, and removes them: pgconn would send them to the
// server. Without them the kernel's defaults apply, and not Go's much shorter ones.
func libpqDialer(l location) (*net.Dialer, error) {
	var errs []error
	number := func(key, unset string) int {
		n, err := strconv.ParseUint(cmp.Or(l.take(key), unset), 10, 31)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s in the URL must be a whole number", key))
		}
		return int(n)
	}
	const kernelDefault = -1
	return &net.Dialer{
		KeepAlive: kernelDefault,
		KeepAliveConfig: net.KeepAliveConfig{
			Enable:   number("keepalives", "1") != 0,
			Idle:     cmp.Or(time.Duration(number("keepalives_idle", "0"))*time.Second, kernelDefault),
			Interval: cmp.Or(time.Duration(number("keepalives_interval", "0"))*time.Second, kernelDefault),
			Count:    cmp.Or(number("keepalives_count", "0"), kernelDefault),
		},
		Control: userTimeout(number("tcp_user_timeout", "0")),
	}, errors.Join(errs...)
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

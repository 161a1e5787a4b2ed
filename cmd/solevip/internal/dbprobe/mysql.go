package dbprobe

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/internal/host/input"
)

func mySQLTarget(l location) (*Target, error) {
	mode, ca := strings.ToUpper(l.take("ssl-mode")), l.take("ssl-ca")
	if mode == "" && ca != "" {
		mode = "VERIFY_CA"
	}
	mode = cmp.Or(mode, "PREFERRED")
	security, err1 := mySQLTLS(mode, ca)
	cleartext, err2 := allowsCleartext(l)
	switch err := cmp.Or(err1, err2); {
	case err != nil:
		return nil, err
	case len(l.params) > 0:
		return nil, errors.New("a MariaDB or MySQL URL takes only the parameters ssl-mode, ssl-ca and " +
			cleartextParameter)
	case l.user == "" || l.database == "":
		return nil, errors.New("the URL needs a user and a database, as in mysql://app@10.0.0.100/shop")
	}
	t := &Target{dialect: dialect{
		readOnly: "SELECT @@global.read_only", sleep: "SELECT SLEEP(1)", tableOptions: " ENGINE=InnoDB",
		schema:   "SELECT CONCAT('`', REPLACE(DATABASE(), '`', '``'), '`')",
		grant:    "GRANT CREATE, INSERT, SELECT, DROP ON %s.* TO ACCOUNT",
		identity: "SELECT CONCAT_WS(' ', @@server_id, @@hostname, @@port)",
	}}
	for _, host := range l.hosts {
		m := hostSyntax.FindStringSubmatch(host)
		config := mysql.NewConfig()
		config.Net, config.Addr = "tcp", cmp.Or(m[1], "127.0.0.1")+":"+cmp.Or(m[2], "3306")
		config.User, config.DBName = l.user, l.database
		config.TLS, config.AllowFallbackToPlaintext = security, mode == "PREFERRED"
		config.AllowCleartextPasswords = cleartext
		config.Params = map[string]string{"autocommit": "1"} // the server's default may be 0
		config.Logger = &mysql.NopLogger{}
		config.DialFunc = (&net.Dialer{KeepAlive: -1}).DialContext // not Go's short keepalives
		t.servers = append(t.servers, server{
			address: config.Addr, password: os.Getenv("MYSQL_PWD"),
			open: func(ctx context.Context, password string) (session, error) {
				config := config.Clone()
				config.Passwd = password
				return openMySQL(ctx, config)
			},
		})
	}
	return t, nil
}

// mySQLTLS gives ssl-mode and ssl-ca the meanings that they have for the mysql client.
func mySQLTLS(mode, ca string) (*tls.Config, error) {
	var roots *x509.CertPool // nil: the system's
	if ca != "" {
		pem, err := input.PEM(ca)
		if err != nil {
			return nil, fmt.Errorf("ssl-ca: %w", err)
		}
		if roots = x509.NewCertPool(); !roots.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("ssl-ca: %s holds no certificate", ca)
		}
	}
	switch mode {
	case "DISABLED":
		return nil, nil
	case "PREFERRED", "REQUIRED":
		return &tls.Config{InsecureSkipVerify: true}, nil
	case "VERIFY_CA":
		return &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
			o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
			for _, c := range s.PeerCertificates[1:] {
				o.Intermediates.AddCert(c)
			}
			_, err := s.PeerCertificates[0].Verify(o)
			return err
		}}, nil
	case "VERIFY_IDENTITY":
		return &tls.Config{RootCAs: roots}, nil
	}
	return nil, errors.New("ssl-mode must be DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY")
}

// mySQLSession keeps one connection, so that package sql never repeats a statement on another.
type mySQLSession struct {
	db   *sql.DB
	conn *sql.Conn
}

func openMySQL(ctx context.Context, config *mysql.Config) (session, error) {
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(connector)
	conn, err := db.Conn(withDialog(ctx, config.AllowCleartextPasswords))
	if err != nil {
		db.Close()
		return nil, mySQLError(err)
	}
	return mySQLSession{db, conn}, nil
}

func (s mySQLSession) query(ctx context.Context, statement string) (column []string, err error) {
	rows, err := s.conn.QueryContext(ctx, statement)
	if err != nil {
		return nil, mySQLError(err)
	}
	defer rows.Close()
	for rows.Next() {
		var value sql.NullString
		if err := rows.Scan(&value); err != nil {
			return nil, err
		}
		column = append(column, value.String)
	}
	return column, mySQLError(rows.Err())
}

func (mySQLSession) pooled(context.Context) bool { return false }

func (s mySQLSession) close() {
	s.conn.Close()
	s.db.Close()
}

// mySQLInterrupted are the errors that leave a commit's outcome open: a shutdown, an error during
// the commit, and a killed statement or connection.
var mySQLInterrupted = []uint16{1053, 1180, 1317, 1927}

func mySQLError(err error) error {
	if e, is := errors.AsType[*net.OpError](err); is && e.Op == "dial" {
		return e.Err
	}
	switch e, answered := errors.AsType[*mysql.MySQLError](err); {
	case errors.Is(err, mysql.ErrInvalidConn):
		return errors.New("the connection was lost")
	case errors.Is(err, mysql.ErrCleartextPassword):
		return errNeedsCleartext
	case !answered || slices.Contains(mySQLInterrupted, e.Number):
		return err
	case e.Number == 1045:
		return fmt.Errorf("%w: %s", ErrLoginRejected, e.Message)
	case e.Number == 1146:
		return errNoTable
	default:
		return fmt.Errorf("%w: %s", errRefused, e.Message)
	}
}

package pgsql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"syscall"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/peertls"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/internal/network/rawio"
)

// parameters are set in all of solevip's sessions, and override the server's configuration.
var parameters = map[string]string{
	"application_name": "solevip", "search_path": "pg_catalog", "standard_conforming_strings": "on", "statement_timeout": "0",
	"idle_in_transaction_session_timeout": "0", "lock_timeout": "1000", "default_transaction_read_only": "off",
	"client_min_messages": "error", "default_transaction_isolation": "read committed",
	"role": "none", // a database's own role would take the superuser's rights away
	// This turns conversion off. Names of databases and roles may be in any encoding, and must go back as they came.
	"client_encoding": "SQL_ASCII",
}

// Endpoint says how solevip logs in to the server on this node.
type Endpoint struct {
	Dir       string // the directory of the unix socket
	Port      uint16
	User      string
	Password  string
	UID       int // the system user that connects, for peer authentication
	Processes postmaster.Of
	Logins    *LoginCount // may be nil
}

// Connect makes a new connection to one of the server's databases. That may take many seconds.
func (e Endpoint) Connect(ctx context.Context, name string) (*Session, error) {
	c, err := e.Dial(ctx, name, kept.Connect)
	if err != nil {
		return nil, fmt.Errorf("connect to PostgreSQL: %w", err)
	}
	return c, nil
}

// ReplicationConfig returns the settings for a physical replication connection.
func (e Endpoint) ReplicationConfig() (*pgconn.Config, error) {
	config, err := pgconn.ParseConfig("host=/ sslmode=disable replication=true")
	if err != nil {
		return nil, err
	}
	config.Host, config.Port, config.User, config.Password, config.Fallbacks = e.Dir, e.Port, e.User, e.Password, nil
	config.DialFunc = e.dial
	return config, nil
}

// dial refuses the socket of another server, and notices that this one listens elsewhere.
func (e Endpoint) dial(ctx context.Context, _, path string) (net.Conn, error) {
	conn, err := dialAs(ctx, e.UID, path)
	if own := e.Processes.First(); err != nil {
		err = cmp.Or(e.Verify(own), err)
	} else if p := local.Listener(conn); p != own {
		if err = e.Verify(p); err != nil {
			conn.Close()
		}
	}
	return rawio.Wrap(conn), err
}

// Verify fails if a postmaster has another data directory, socket or port.
func (e Endpoint) Verify(p local.Process) error {
	return locate.Verify(p.ID, locate.Place{Data: string(e.Processes), Socket: e.Dir, Port: e.Port})
}

// Socket returns the path of the server's unix socket.
func (e Endpoint) Socket() string {
	return filepath.Join(e.Dir, fmt.Sprintf(".s.PGSQL.%d", e.Port))
}

// TryLogin logs in as an ordinary client, and out again.
func (e Endpoint) TryLogin(ctx context.Context) error {
	c, err := e.Dial(ctx, "postgres", kept.Ordinary)
	if err == nil {
		c.Drop()
	}
	return err
}

// Dial logs in to a database by one of the functions of package kept.
func (e Endpoint) Dial(ctx context.Context, name string, as func(context.Context, *pgconn.Config) (*kept.Conn, error)) (*Session, error) {
	config, err := pgconn.ParseConfig("host=/ sslmode=disable")
	if err != nil {
		return nil, errors.New("the environment has PG* variables that can't be used")
	}
	config.Host, config.Port, config.User, config.Password, config.Database = e.Dir, e.Port, e.User, e.Password, name
	config.RuntimeParams, config.Fallbacks = parameters, nil
	config.DialFunc = e.dial
	conn, err := as(ctx, config)
	if rejected := kept.Rejection(err); rejected != nil {
		return nil, &database.LoginError{Message: rejected.Message, Err: err}
	} else if err != nil {
		return nil, because(ctx, err)
	}
	e.Logins.add(name)
	// A signal cancels a query at once. A cancel request would have to wait like a login.
	if p := e.Processes.Child(fmt.Sprint(conn.PID())); p.Runs() && p.Signal(0) == nil {
		conn.Interrupt = func() { p.Signal(syscall.SIGINT) }
	}
	return &Session{conn, e.Socket()}, nil
}

// Listens reports whether a process listens on a unix socket.
func Listens(socket string) bool {
	conn, err := confine.Dial(context.Background(), socket)
	if err == nil {
		conn.Close()
	}
	return err == nil || errors.Is(err, syscall.EAGAIN) // the queue of a busy server is full
}

// ConnectPeer logs in to another node's server. The files that the attempt names
// are read with the rights of this server's user, who needs them too, and may own their directory.
func (e Endpoint) ConnectPeer(ctx context.Context, user, password string, at netip.AddrPort,
	attempt peertls.Attempt) (*kept.Conn, error) {
	config, err := e.peerConfig(user, password, at, attempt)
	if err != nil {
		return nil, err
	}
	conn, err := kept.Connect(ctx, config)
	if err != nil {
		return nil, because(ctx, err)
	}
	return conn, nil
}

// TryReplication logs in to another node's server as a WAL receiver does, and out again.
func (e Endpoint) TryReplication(ctx context.Context, user, password string, at netip.AddrPort,
	attempt peertls.Attempt) error {
	config, err := e.peerConfig(user, password, at, attempt)
	if err != nil {
		return err
	}
	config.RuntimeParams = map[string]string{"application_name": "solevip", "replication": "true"}
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return because(ctx, err)
	}
	conn.Close(ctx)
	return nil
}

func (e Endpoint) peerConfig(user, password string, at netip.AddrPort, a peertls.Attempt) (*pgconn.Config, error) {
	text := fmt.Sprintf("host=%s port=%d user=%s dbname=postgres sslmode=prefer", at.Addr(), at.Port(), user)
	var config *pgconn.Config
	err := confine.To(string(e.Processes)).Do(func() (err error) {
		config, err = pgconn.ParseConfig(text + a.Parameters)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("the server's address or a file of replication_tls can't be used: %w", err)
	}
	config.Password, config.RuntimeParams = password, parameters
	if config.TLSConfig != nil {
		config.TLSConfig.VerifyConnection = a.Verify
	}
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		return poll.Redial(ctx, func(ctx context.Context) (net.Conn, error) {
			return kept.Dialer.DialContext(ctx, network, address)
		})
	}
	return config, nil
}

package postgresql

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/internal/problem"
)

const loginSettings = `SELECT current_setting('ssl_cert_file') AS cert, current_setting('ssl_key_file') AS key,
	current_setting('ssl_ca_file') AS ca, current_setting('listen_addresses') AS listen,
	current_setting('config_file') AS config`

func (in *installer) Logins(ctx context.Context) (f logincheck.Facts, err error) {
	pg := in.pg
	c, err := in.conns.connect(ctx, "postgres")
	if err != nil {
		return f, err
	}
	defer c.Drop()
	set, err := c.Row(ctx, loginSettings)
	if err != nil {
		return f, err
	}
	data := logincheck.DataDir(pg.o.Data)
	f.Cert, f.Key, f.CA = data.Read(set["cert"]), data.Read(set["key"]), data.Read(set["ca"])
	spare := filepath.Dir(set["config"])
	if !data.SharesOwner(spare) {
		spare = pg.o.Data
	}
	f.Data, f.SpareCert, f.SpareKey = data, filepath.Join(spare, spareCert), filepath.Join(spare, spareKey)
	listen := pgsql.SplitList(set["listen"])
	f.Handshake(ctx, func(ctx context.Context, config *tls.Config) error { return pg.handshake(ctx, listen, config) })
	if f.Owner, err = data.Owner(); pg.o.Control == "" {
		f.Restart = problem.Command("systemctl", "restart", pg.o.Unit)
	}
	if f.Reload = pg.reloadCommand(f.Owner); !f.ReplaceInPlace() {
		dir := filepath.Dir(set["config"])
		f.NewCert, f.NewKey = filepath.Join(dir, "server.crt"), filepath.Join(dir, "server.key")
		f.Load = pg.reloadCommand(f.Owner, "ALTER SYSTEM SET ssl_cert_file = "+shellLiteral(f.NewCert),
			"ALTER SYSTEM SET ssl_key_file = "+shellLiteral(f.NewKey), "ALTER SYSTEM SET ssl = on")
	}
	return f, err
}

// shellLiteral is an SQL literal that stays readable inside a shell's single quotes.
func shellLiteral(text string) string {
	if strings.Contains(text, "$") {
		return pgsql.Quote(text)
	}
	return "$$" + text + "$$"
}

// reloadCommand is a shell command by which root runs statements, and reloads the server.
func (pg *instance) reloadCommand(owner string, statements ...string) string {
	words := []string{"runuser", "-u", owner, "--", "psql", "-h", pg.o.Socket, "-p", strconv.Itoa(int(pg.o.Port))}
	if pg.o.User != "postgres" || owner != "postgres" {
		words = append(words, "-U", pg.o.User, "-d", "postgres")
	}
	for _, text := range append(statements, "SELECT pg_reload_conf()") {
		words = append(words, "-c", text)
	}
	return problem.Command(words...)
}

// handshake needs TCP, because the server offers no TLS on its socket. It doesn't log in.
func (pg *instance) handshake(ctx context.Context, listen []string, config *tls.Config) error {
	var conn net.Conn
	err := errors.New("the server doesn't listen on TCP")
	loopback := map[string]string{"*": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}
	for _, host := range listen {
		host = cmp.Or(loopback[host], host)
		if !isLocal(ctx, host) { // a VIP in the list may lead to another member
			continue
		}
		address := net.JoinHostPort(host, strconv.Itoa(int(pg.o.Port)))
		if conn, err = (&net.Dialer{}).DialContext(ctx, "tcp", address); err == nil {
			break
		}
	}
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	request, _ := (&pgproto3.SSLRequest{}).Encode(nil) // it has no content that could be wrong
	answer := make([]byte, 1)
	if _, err = conn.Write(request); err == nil {
		_, err = io.ReadFull(conn, answer)
	}
	switch {
	case err != nil:
		return err
	case answer[0] == 'N':
		return logincheck.ErrNoTLS
	}
	client := tls.Client(conn, config)
	defer client.Close()
	return client.HandshakeContext(ctx)
}

// isLocal reports whether this machine has an address.
func isLocal(ctx context.Context, host string) bool {
	c, err := (&net.ListenConfig{}).ListenPacket(ctx, "udp", net.JoinHostPort(host, "0"))
	if err == nil {
		c.Close()
	}
	return err == nil
}

package mysqlbase

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/internal/problem"
)

const (
	loginVariables = `SHOW GLOBAL VARIABLES WHERE variable_name IN ('ssl_cert', 'ssl_key', 'ssl_ca',
		'require_secure_transport') OR variable_name LIKE '%sha2%key_path'`
	loadedRSAKeys = "SHOW GLOBAL STATUS LIKE '%rsa_public_key'"
)

// Logins returns what clients rely on, except where a new certificate belongs.
func (h *Host) Logins(ctx context.Context, c *Session) (f logincheck.Facts, err error) {
	data := logincheck.DataDir(h.o.Data)
	values, err1 := c.Pairs(ctx, loginVariables)
	loaded, err2 := c.Pairs(ctx, loadedRSAKeys)
	f.Owner, err = data.Owner()
	if err := cmp.Or(err1, err2, err); err != nil {
		return f, err
	}
	f.Data = data
	f.Cert, f.CA = data.Read(values["ssl_cert"]), data.Read(values["ssl_ca"])
	f.Key = data.Read(cmp.Or(values["ssl_key"], values["ssl_cert"]))
	f.Handshake(ctx, h.connectWithTLS)
	for _, key := range []struct{ plugin, status string }{
		{"caching_sha2_password", "caching_sha2_password_rsa_public_key"}, {"sha256_password", "rsa_public_key"},
	} {
		if path, has := values[key.plugin+"_private_key_path"]; has && values["require_secure_transport"] != "ON" {
			f.RSAKeys = append(f.RSAKeys, logincheck.RSAKey{
				Served: loaded[key.status], Private: data.Read(path),
				Public: data.Read(values[key.plugin+"_public_key_path"]),
			})
		}
	}
	if h.o.Control == "" {
		f.Restart = problem.Command("systemctl", "restart", h.o.Unit)
	}
	return f, nil
}

// connectWithTLS logs in over the socket. A handshake without a login would be logged as an error.
func (h *Host) connectWithTLS(ctx context.Context, config *tls.Config) error {
	c := mysql.NewConfig()
	c.TLS = config
	l, _, err := h.connectBySocket(ctx, c)
	if errors.Is(err, mysql.ErrNoTLS) {
		return logincheck.ErrNoTLS
	} else if err == nil {
		l.close()
	}
	return err
}

// ClientCommand is a shell command by which root runs statements on this server.
func (h *Host) ClientCommand(program, statements string) string {
	words := []string{program, "-S", h.o.Socket}
	if h.o.User != "root" {
		words = append(words, "-u", h.o.User)
	}
	if h.o.Password != "" {
		words = append(words, "-p") // it asks
	}
	return problem.Command(append(words, "-e", statements)...)
}

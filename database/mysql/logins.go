package mysql

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/logincheck"
)

const (
	reloadTLS = "ALTER INSTANCE RELOAD TLS"
	// generatedCA is in the name of the CA that a server makes at its first start.
	generatedCA      = "_Auto_Generated_CA_Certificate"
	certificateUsers = "SELECT 1 FROM mysql.user WHERE ssl_type IN ('X509', 'SPECIFIED') LIMIT 1"
)

func (i *installer) Logins(ctx context.Context) (logincheck.Facts, error) {
	host, data := i.host, i.o.Data
	c, err := host.Watch(ctx)
	if err != nil {
		return logincheck.Facts{}, err
	}
	defer c.Close()
	f, err1 := host.Logins(ctx, c)
	required, err2 := c.Row(ctx, certificateUsers)
	f.CachesLogins, f.VerifiesItself = len(f.RSAKeys) > 0, true
	f.IgnoreCA = required == nil && len(f.CA.Certificates) == 1 &&
		bytes.Contains(f.CA.Certificates[0], []byte(generatedCA))
	if f.Reload = host.ClientCommand("mysql", reloadTLS); !f.ReplaceInPlace() {
		f.NewCert, f.NewKey = filepath.Join(data, "server-cert.pem"), filepath.Join(data, "server-key.pem")
		f.Load = host.ClientCommand("mysql", fmt.Sprintf("SET PERSIST ssl_cert = %s, ssl_key = %s; %s",
			mysqlbase.Quote(f.NewCert), mysqlbase.Quote(f.NewKey), reloadTLS))
	}
	return f, cmp.Or(err1, err2)
}

// LoadKeys changes no setting, because a copy replaces the files that the server uses.
func (i *installer) LoadKeys(ctx context.Context, l database.KeyLoad) error {
	if !l.Restart {
		_, err := mysqlbase.Once(ctx, i.host.Session, reloadTLS)
		return err
	}
	if state := database.AwaitAnswer(ctx, i.server); !state.Up || state.Writable {
		return errors.New("the server is not restarted, because it isn't known to be read-only")
	}
	if err := i.host.Stop(ctx); err != nil {
		return fmt.Errorf("stop the server: %w", err)
	}
	return i.server.Start(ctx, database.Replica)
}

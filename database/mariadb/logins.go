package mariadb

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/servercert"
	"github.com/solevip/solevip/internal/problem"
)

// Without LOCAL, a replica would log the statement as an errant transaction.
const reloadTLS = "FLUSH LOCAL SSL"

func (in *installer) Logins(ctx context.Context) (logincheck.Facts, error) {
	c, err := in.host.Watch(ctx)
	if err != nil {
		return logincheck.Facts{}, err
	}
	defer c.Close()
	f, err := in.host.Logins(ctx, c)
	f.Ephemeral = f.Chain != nil && f.Cert.Path == ""
	// The files stay with the option file, because the server doesn't start without them.
	options, dir := in.optionFile.path(), in.o.Data
	if options != "" {
		dir = filepath.Dir(options)
	}
	cert, key := filepath.Join(dir, servercert.CertName), filepath.Join(dir, servercert.KeyName)
	if f.Cert.Path == cert && f.Key.Path == key {
		f.SpareCert, f.SpareKey = cert, key
	}
	if f.Reload = in.host.ClientCommand("mariadb", reloadTLS); f.ReplaceInPlace() {
		return f, err
	}
	f.NewCert, f.NewKey = filepath.Join(dir, "server-cert.pem"), filepath.Join(dir, "server-key.pem")
	f.NewNeedsRoot = options != "" && !logincheck.DataDir(in.o.Data).SharesOwner(dir)
	if f.Chain != nil && f.Cert.Path == f.NewCert && f.Key.Path == f.NewKey {
		f.Load = f.Reload
	} else if options != "" && f.Restart != "" {
		f.Load = fmt.Sprintf("%s | %s && %s",
			problem.Command("printf", `%s\n`, "[mariadbd]", "ssl", "ssl_cert="+f.NewCert, "ssl_key="+f.NewKey),
			problem.Command("install", "--backup=t", "-m", "644", "/dev/stdin", filepath.Join(dir, "zz-tls.cnf")),
			f.Restart)
	}
	return f, err
}

// LoadKeys changes no setting, because a copy replaces the files that the server uses.
func (in *installer) LoadKeys(ctx context.Context, _ database.KeyLoad) error {
	_, err := mysqlbase.Once(ctx, in.host.Session, reloadTLS)
	return err
}

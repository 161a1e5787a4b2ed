package postgresql

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// A replica's copy of the primary's certificate gets these names where the server has used the
// snakeoil files, because other services use those too.
const spareCert, spareKey = "solevip-server.crt", "solevip-server.key"

const certificateLines = `SELECT s.setting AS loaded, f.setting, f.sourcefile, f.sourceline
	FROM pg_settings AS s LEFT JOIN pg_file_settings AS f ON lower(f.name) = s.name AND applied
	WHERE s.name IN ('ssl_cert_file', 'ssl_key_file') ORDER BY s.name`

func (in *installer) LoadKeys(ctx context.Context, l database.KeyLoad) error {
	return in.conns.with(func(c *session, ctx context.Context) error {
		lines, err := c.Rows(ctx, certificateLines)
		if err == nil && filepath.Base(l.Cert) == spareCert && filepath.Base(lines[0]["loaded"]) != spareCert {
			err = c.pg.exclusively(ctx, func() error { return c.pg.nameCertificate(l, lines[0], lines[1]) })
		}
		if err != nil {
			return err
		}
		return c.Reload(ctx)
	})(ctx)
}

// nameCertificate changes both settings in one write, because the server doesn't start with the key
// of another certificate. It prefers the lines that the package wrote: ALTER SYSTEM would override a
// certificate that the operator names there later.
func (pg *instance) nameCertificate(l database.KeyLoad, certLine, keyLine pgsql.Row) error {
	if certLine["setting"] != certLine["loaded"] || keyLine["setting"] != keyLine["loaded"] {
		return errors.New("the server's configuration files don't name the certificate that it has loaded")
	}
	path, amongData := certLine["sourcefile"], filepath.Dir(l.Cert) == filepath.Clean(pg.o.Data)
	if amongData { // a copy of the data directory stays usable
		l.Cert, l.Key = spareCert, spareKey
	}
	cert, key := autoconf.Set("ssl_cert_file", l.Cert), autoconf.Set("ssl_key_file", l.Key)
	// A line outside the data must not name files that a new data disk would lack.
	if path != keyLine["sourcefile"] || amongData && filepath.Dir(path) != filepath.Clean(pg.o.Data) {
		return pg.autoconf().Configure(cert, key)
	}
	owner := pg.data().Owner()
	old, err := owner.ReadFile(path)
	if err != nil {
		return err
	}
	lines := strings.Split(string(old), "\n")
	for number, set := range map[string]autoconf.Setting{certLine["sourceline"]: cert, keyLine["sourceline"]: key} {
		n, _ := strconv.Atoi(number)
		if n < 1 || n > len(lines) || !strings.Contains(strings.ToLower(lines[n-1]), set.Name) {
			return errors.New(path + " has changed meanwhile")
		}
		lines[n-1] = set.Line() + " # solevip copied the primary's; before: " + strings.TrimSpace(lines[n-1])
	}
	err = owner.Replace(path, []byte(strings.Join(lines, "\n")), path, false)
	if errors.Is(err, fs.ErrPermission) {
		return pg.autoconf().Configure(cert, key)
	}
	return err
}

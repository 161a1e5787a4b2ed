package mariadb

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/servercert"
	"github.com/solevip/solevip/internal/problem"
)

// A replica requires TLS only if it also checks that its source's certificate names the address. So
// the ephemeral certificate of 11.4 won't do. The password proves that one, but only after an impostor
// has got a login that it can pass on. The server takes a certificate file only when it starts.

// tlsOptionsName comes first among the option files, so that an operator's certificate overrides it.
const tlsOptionsName = "00-solevip-tls.cnf"

// certificate is the one that solevip makes for a server without its own.
type certificate struct {
	o    *Options
	host *mysqlbase.Host
	// applies says that the server has no certificate file, or solevip's.
	applies   bool
	cert, key string
	// options is the file that names the two, whose directory is then root's. It is "" where
	// a Control or an operator names them.
	options string
}

// certificate keeps new files beside the option file, because the server doesn't start without them.
func (of *optionFile) certificate(host *mysqlbase.Host, f facts) certificate {
	now, known := f.set["ssl_cert"]
	isOurs := filepath.IsAbs(now) && filepath.Base(now) == servercert.CertName
	ce := certificate{o: of.o, host: host, applies: host.Trust.Wanted() && known && (now == "" || isOurs)}
	dir := of.o.Data
	if path := of.path(); path != "" && (!isOurs || filepath.Dir(now) == filepath.Dir(path)) {
		dir = filepath.Dir(path)
		ce.options = filepath.Join(firstOptionDir(dir), tlsOptionsName)
	} else if isOurs {
		dir = filepath.Dir(now)
	}
	ce.cert, ce.key = filepath.Join(dir, servercert.CertName), filepath.Join(dir, servercert.KeyName)
	return ce
}

// firstOptionDir returns Debian's conf.d if the server reads that before solevip's directory. Many
// operators keep their settings there.
func firstOptionDir(own string) string {
	main, _ := confine.ReadConfig(filepath.Join(filepath.Dir(own), "my.cnf")) // other systems have none there
	shared := filepath.Join(filepath.Dir(own), "conf.d")
	var included []string
	for line := range strings.Lines(string(main)) {
		if words := strings.Fields(line); len(words) == 2 && words[0] == "!includedir" {
			included = append(included, filepath.Clean(words[1]))
		}
	}
	if i := slices.Index(included, shared); i >= 0 && i < slices.Index(included, own) {
		return shared
	}
	return own
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return path != "" && err != nil
}

func (ce certificate) isInstalled() bool {
	return !isMissing(ce.cert) && !isMissing(ce.key) && !isMissing(ce.options)
}

// install keeps a certificate that exists.
func (ce certificate) install() error {
	if isMissing(ce.cert) || isMissing(ce.key) {
		addresses, _ := ce.host.Trust.Addresses()
		pair, err := servercert.New(addresses)
		if err == nil {
			err = ce.write(ce.key, pair.Key, 0o640)
		}
		if err == nil {
			err = ce.write(ce.cert, pair.Cert, 0o644)
		}
		if err != nil {
			return fmt.Errorf("create the server's certificate: %w", err)
		}
	}
	if ce.options == "" {
		return nil
	}
	const head = "# Written by solevip, for replication. Your ssl_cert and ssl_key in a later file override these.\n"
	return setup.Put(ce.options, fmt.Sprintf(head+"[mariadbd]\nssl_cert = %s\nssl_key = %s\n", ce.cert, ce.key))
}

func (ce certificate) write(path string, text []byte, mode os.FileMode) error {
	owner := confine.To(ce.o.Data)
	if ce.options == "" {
		return owner.WriteFile(path, text)
	}
	_, group, err := owner.IDs()
	if err != nil {
		return err
	}
	return confine.WriteConfig(path, text, func(f *os.File) error {
		return errors.Join(f.Chown(-1, group), f.Chmod(mode))
	})
}

// steps install the certificate.
func (ce certificate) steps() (steps []database.Step) {
	if ce.applies && !ce.isInstalled() {
		text := "create the certificate " + ce.cert + ", to encrypt replication; clients are offered TLS too"
		step := setup.Change(text, ce.install)
		if ce.options != "" {
			step = setup.Change(text, ce.install, ce.options)
		}
		steps = append(steps, step)
	}
	return steps
}

// awaitsRestart reports whether the server would have the certificate after those steps and a restart.
func (ce certificate) awaitsRestart(f facts) bool {
	return ce.applies && f.set["ssl_cert"] == "" && ce.options != ""
}

// lacksAddress reports whether solevip's certificate is from before this member had its address.
func (ce certificate) lacksAddress() bool {
	file := logincheck.DataDir(ce.o.Data).Read(ce.cert)
	if len(file.Certificates) == 0 {
		return false
	}
	leaf, err := x509.ParseCertificate(file.Certificates[0])
	_, own := ce.host.Trust.Addresses()
	return err == nil && own.IsValid() && servercert.IsOwn(leaf) && leaf.VerifyHostname(own.String()) != nil
}

func (ce certificate) problems(f facts) []dbstate.Problem {
	p := dbstate.Problem{Code: problem.ReplicationUnprotected, Warns: true}
	switch {
	case ce.applies && (!ce.isInstalled() || ce.lacksAddress()):
		p = dbstate.Problem{Code: problem.BeingFixed, Fixable: true}
		p.Text = "solevip creates a certificate with this server's address, for replication"
	case ce.applies && f.set["ssl_cert"] == "":
		p.Text = "replication from this server is not encrypted until it restarts with its certificate"
		if f.set["have_ssl"] == "YES" {
			p.Text = "replicas can't verify this server until it restarts with its certificate"
		}
		p.Remedy = "restart the standby's server first, and the primary's when the standby is back"
		if ce.o.Control == "" {
			p.Command = problem.Command("systemctl", "restart", ce.o.Unit)
		} else if ce.options == "" {
			p.Remedy = fmt.Sprintf("have %s pass --ssl-cert=%s --ssl-key=%s; then %s",
				ce.o.Control, ce.cert, ce.key, p.Remedy)
		}
	case ce.host.Trust.Wanted() && slices.Contains([]string{"NO", "DISABLED"}, f.set["have_ssl"]):
		p.Text = "replication from this server is not encrypted, because its TLS is turned off"
		p.Remedy = "remove skip-ssl from its option files and restart it, or set replication_tls.mode to prefer"
	default:
		return nil
	}
	return []dbstate.Problem{p}
}

// fix doesn't restart the server.
func (ce certificate) fix(ctx context.Context, c *session, f facts) error {
	if !ce.applies || ce.isInstalled() && !ce.lacksAddress() {
		return nil
	}
	if err := ce.install(); err != nil {
		return err
	}
	if ce.lacksAddress() {
		if err := ce.addAddresses(); err != nil {
			return fmt.Errorf("add this server's address to its certificate: %w", err)
		}
	}
	if f.set["ssl_cert"] == "" || f.set["have_ssl"] != "YES" {
		return nil
	}
	return c.Exec(ctx, "FLUSH LOCAL SSL")
}

func (ce certificate) addAddresses() error {
	cert, err1 := confine.To(ce.o.Data).ReadFile(ce.cert)
	key, err2 := confine.To(ce.o.Data).ReadFile(ce.key)
	addresses, _ := ce.host.Trust.Addresses()
	pair, err3 := servercert.Pair{Cert: cert, Key: key}.Extend(addresses)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return err
	}
	return ce.write(ce.cert, pair.Cert, 0o644)
}

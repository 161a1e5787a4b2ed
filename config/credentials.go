package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
	"github.com/solevip/solevip/internal/problem"
)

// TLS names a node's certificate files. In Cert and Key, {node} stands for the node's name.
type TLS struct {
	CA   string `mapstructure:"ca" file:"true" hint:"make one with solevip cert init"`
	Cert string `mapstructure:"cert" file:"true" hint:"make one with solevip cert issue NODE"`
	Key  string `mapstructure:"key" file:"true" hint:"it comes with the certificate: solevip cert issue NODE"`
}

// For returns the files of a node, with its name in place of {node}.
func (t TLS) For(node string) TLS {
	t.Cert = strings.ReplaceAll(t.Cert, "{node}", node)
	t.Key = strings.ReplaceAll(t.Key, "{node}", node)
	return t
}

// validateTLSFiles requires all three files. The text howto says how to create them.
func validateTLSFiles(rep *report.Report, section string, t TLS, howto string) {
	shaped := !rep.HasError(section)
	for _, f := range []struct{ key, path string }{{"ca", t.CA}, {"cert", t.Cert}, {"key", t.Key}} {
		p := section + "." + f.key
		if !rep.Has(p) && shaped {
			rep.Error(p, "is missing", "write all three: ca, cert and key; "+howto)
		}
		validate.AbsolutePath(rep, p, f.path)
		if f.key == "ca" {
			validate.Placeholders(rep, p, f.path)
		} else {
			validate.Placeholders(rep, p, f.path, "{node}")
		}
	}
}

// resolveTLS reads the files of a TLS section, and has the node verify the certificate.
func resolveTLS(rs *resolver, section string, t TLS) {
	before := rs.rep.Count(report.Error)
	rs.files.Public(section+".ca", t.CA)
	if rs.o.Node == "" && strings.Contains(t.Cert+t.Key, "{node}") {
		return // The paths depend on a node, and none is given.
	}
	t = t.For(rs.o.Node)
	rs.files.Public(section+".cert", t.Cert)
	rs.files.Private(section+".key", t.Key)
	if t.CA == "" || rs.rep.Count(report.Error) > before {
		return
	}
	at := section + ".cert"
	if t.Cert == "" { // Etcd may not require a client certificate.
		at = section + ".ca"
	}
	if rs.o.Machine.Certificate != nil {
		err := rs.o.Machine.Certificate(section, t)
		if key, ok := errors.AsType[KeyError](err); ok {
			at, err = section+"."+key.Key, key.Err
		}
		rs.rep.Add(rs.severity, at, problem.PathUnusable, err)
	}
	if rs.o.Machine.Doubtful != nil && t.Cert != "" && rs.rep.Count(report.Error) == before {
		rs.rep.Add(report.Warning, section+".cert", problem.FileDoubtful, rs.o.Machine.Doubtful(section, t))
	}
}

// ReadPassword returns the present content of PasswordFile, which may have changed since the
// configuration was read.
func (d Database) ReadPassword() (string, error) { return rereadPassword(d.PasswordFile) }

func rereadPassword(file string) (string, error) {
	rep := new(report.Report)
	password := newResolver(rep, Options{}).password("", file, "", maxPassword)
	if file == "" || rep.Count(report.Error) > 0 {
		return "", fmt.Errorf("%q can't be used as a password file", file)
	}
	return password.Reveal(), nil
}

// validatePassword allows at most one of password_file and password_env below a path, or exactly
// one if the password is required.
func validatePassword(rep *report.Report, path string, required bool) {
	file, env := rep.Has(path+".password_file"), rep.Has(path+".password_env")
	switch {
	case file && env:
		rep.Error(path+".password_env", "there is a password_file, too", "keep one of them")
	case required && !file && !env && !rep.HasError(path+".password"):
		rep.Error(path+".password_file", "is missing", "put the password in a file that only root can read, and name it here; or name a variable with password_env")
	}
}

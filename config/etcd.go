package config

import (
	"fmt"
	"net/netip"
	"net/url"
	"strings"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// Etcd is an etcd cluster that keeps the ledger.
type Etcd struct {
	// Endpoints are the client URLs of all members, so that a node can leave a member that hangs.
	Endpoints []string `mapstructure:"endpoints" required:"true" hint:"write the client URL of every member: endpoints: [https://10.0.0.5:2379]"`
	Prefix    string   `mapstructure:"prefix" default:"/solevip"` // of every key
	TLS       TLS      `mapstructure:"tls"`
	Username  string   `mapstructure:"username"`

	Dedicated bool `mapstructure:"dedicated" default:"false"` // only solevip uses it, and may compact it
	QuotaMiB  int  `mapstructure:"quota_mib" range:"1-1048576"`

	// Insecure allows a new ledger in an etcd that anybody may write to.
	Insecure bool `mapstructure:"insecure" default:"false"`

	PasswordFile string `mapstructure:"password_file"`
	PasswordEnv  string `mapstructure:"password_env"`
	Password     Secret `mapstructure:"-"`
}

// ReadPassword returns the present content of PasswordFile, which may have changed since the
// configuration was read.
func (e Etcd) ReadPassword() (string, error) { return rereadPassword(e.PasswordFile) }

// validateEtcd requires ledger.etcd exactly with backend etcd, and validates its keys.
func validateEtcd(rep *report.Report, c *Config) {
	e, given := c.Ledger.Etcd, rep.Has("ledger.etcd")
	switch {
	case c.Ledger.Backend != backendEtcd && given && !rep.HasError("ledger.backend"):
		rep.Error("ledger.etcd", "is of no use while the ledger is kept by "+c.Ledger.Backend, "add backend: etcd, or remove it")
		return
	case c.Ledger.Backend == backendEtcd && !given:
		rep.Error("ledger.etcd", "is missing", "say where etcd is: etcd: {endpoints: [https://10.0.0.5:2379]}")
		return
	case e == nil:
		return
	}
	for i, endpoint := range e.Endpoints {
		validateEtcdEndpoint(rep, endpoint, fmt.Sprintf("ledger.etcd.endpoints[%d]", i))
	}
	if len(e.Endpoints) == 0 && rep.Has("ledger.etcd.endpoints") && !rep.HasError("ledger.etcd.endpoints") {
		rep.Error("ledger.etcd.endpoints", "is empty", "write the client URL of every member of etcd")
	}
	for key, path := range map[string]string{"ca": e.TLS.CA, "cert": e.TLS.Cert, "key": e.TLS.Key} {
		validate.AbsolutePath(rep, "ledger.etcd.tls."+key, path)
	}
	if (e.TLS.Cert == "") != (e.TLS.Key == "") && !rep.HasError("ledger.etcd.tls") {
		rep.Error("ledger.etcd.tls", "cert and key belong together, and one is missing", "write both, or neither where etcd asks for no client certificate")
	}
	if rep.Has("ledger.etcd.tls") && e.TLS.CA == "" && !rep.HasError("ledger.etcd.tls") {
		rep.Error("ledger.etcd.tls.ca", "is missing", "name the authority that signed etcd's certificates")
	}
	validatePassword(rep, "ledger.etcd", e.Username != "")
	validate.AbsolutePath(rep, "ledger.etcd.password_file", e.PasswordFile)
	if e.Username == "" && (rep.Has("ledger.etcd.password_file") || rep.Has("ledger.etcd.password_env")) {
		rep.Error("ledger.etcd.username", "is missing beside the password", "write etcd's user")
	}
}

// validateEtcdEndpoint validates one client URL. Its messages do not repeat the URL, which may
// contain a password.
func validateEtcdEndpoint(rep *report.Report, endpoint, path string) {
	u, err := url.Parse(endpoint)
	switch {
	case err != nil || u.Host == "" || u.Port() == "" || u.Scheme != "http" && u.Scheme != "https" || strings.Trim(u.Path, "/") != "":
		rep.Error(path, "is not the client URL of a member", "write it like https://10.0.0.5:2379")
	case u.User != nil:
		rep.Error(path, "has a user in it", "write username and password_file beside endpoints")
	case u.Scheme == "https" && !rep.Has("ledger.etcd.tls"):
		rep.Error(path, "is https, and there is no ledger.etcd.tls", "add tls: {ca: /path, cert: /path, key: /path} under etcd")
	case u.Scheme == "http" && rep.Has("ledger.etcd.tls"):
		rep.Error(path, "is http, and there is a ledger.etcd.tls", "write https")
	case u.Scheme == "http":
		if a, err := netip.ParseAddr(u.Hostname()); err != nil || !a.IsLoopback() {
			rep.Warn(path, "is not encrypted: anyone who can reach etcd can change a group's holder", "use https and client certificates")
		}
	}
}

// resolveEtcd reads a node's credentials for etcd.
func resolveEtcd(rs *resolver, e *Etcd) {
	resolveTLS(rs, "ledger.etcd.tls", e.TLS)
	if e.Username != "" {
		e.Password = rs.password("ledger.etcd", e.PasswordFile, e.PasswordEnv, maxPassword)
	}
}

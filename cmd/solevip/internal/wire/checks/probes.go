package checks

import (
	"cmp"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"regexp"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon/health"
)

// This file builds the probes of all health checks. Groups and real servers have different keys, so
// each has a function that selects the kind. The kinds that both have share one constructor.

// groupProbe builds the probe of a group's check.
func groupProbe(node, group string, c config.Check) (health.Probe, error) {
	switch {
	case c.Script != nil:
		p, err := scriptProbe(*c.Script, []string{"SOLEVIP_GROUP=" + group, "SOLEVIP_NODE=" + node})
		p.Follows = c.Follows
		return p, err
	case c.TCP != nil:
		return health.TCP{Address: c.TCP.Address}, nil
	case c.HTTP != nil:
		page := config.ServerHTTP{Codes: c.HTTP.Status, Body: c.HTTP.Body, CAFile: c.HTTP.CAFile, CA: c.HTTP.CA}
		return httpProbe(page, c.HTTP.URL, health.Source{})
	case c.TLS != nil:
		want := config.ServerTLS{ServerName: c.TLS.ServerName, ValidFor: c.TLS.ValidFor, CAFile: c.TLS.CAFile, CA: c.TLS.CA}
		return tlsProbe(want, c.TLS.Address, health.Source{})
	case c.MySQL != nil:
		return databaseProbe(c.MySQL, health.NewMySQL)
	case c.PostgreSQL != nil:
		return databaseProbe(c.PostgreSQL, health.NewPostgreSQL)
	case c.Interface != nil:
		if c.Interface.Address.IsValid() {
			return health.Address{Interface: c.Interface.Name, Address: c.Interface.Address}, nil
		}
		return health.Interface{Name: c.Interface.Name}, nil
	case c.File != nil && c.File.Format == "keepalived":
		return health.TrackFile{Path: c.File.Path, Weight: c.Weight}, nil
	case c.File != nil:
		return health.File{Path: c.File.Path}, nil
	case c.Process != nil:
		return health.Process{Name: c.Process.Name, Command: c.Process.Command, Whole: c.Process.Whole, Least: c.Process.Least, Most: c.Process.Most}, nil
	case c.Ping != nil:
		return health.Ping{Address: c.Ping.Address, Interface: c.Ping.Interface}, nil
	case c.ARP != nil:
		return health.ARP{Address: c.ARP.Address, Interface: c.ARP.Interface}, nil
	}
	return nil, errors.New("the check has no kind") // Package config refuses such a check.
}

// serverProbe builds the probe of a real server's check.
func serverProbe(s Server, c config.ServerCheck) (health.Probe, error) {
	at, from := s.Address.String(), health.Source{Address: c.Source, Interface: c.Interface, Mark: c.Mark}
	switch {
	case c.HTTP != nil:
		scheme := "http://"
		if c.HTTP.HTTPS {
			scheme = "https://"
		}
		return httpProbe(*c.HTTP, scheme+at+c.HTTP.URI, from)
	case c.TLS != nil:
		return tlsProbe(*c.TLS, at, from)
	case c.SMTP != nil:
		return health.SMTP{Address: at, Helo: cmp.Or(c.SMTP.Helo, s.Node), From: from}, nil
	case c.DNS != nil:
		return health.DNS{Address: at, Name: c.DNS.Name, Type: c.DNS.Type, From: from}, nil
	case c.UDP != nil:
		send, err := hex.DecodeString(c.UDP.Send)
		return health.UDP{Address: at, Send: send, Reply: c.UDP.Reply, Expect: c.UDP.Expect, MinLength: c.UDP.MinLength, MaxLength: c.UDP.MaxLength, From: from}, err
	case c.Ping != nil:
		return health.Ping{Address: s.Address.Addr()}, nil
	case c.MySQL != nil:
		p, err := databaseProbe(c.MySQL, health.NewMySQL)
		if err != nil {
			return nil, err
		}
		return p.(health.MySQL).At(at, from), nil
	case c.Script != nil:
		p, err := scriptProbe(config.ScriptCheck{Path: c.Script.Path, Args: c.Script.Args, User: c.Script.User}, s.Environment())
		if c.Script.SetsWeight {
			return health.WeightScript{Script: p, Configured: s.Weight}, err
		}
		return p, err
	case c.File != nil:
		return serverFileProbe(c.File), nil
	}
	return health.TCPFrom{Address: at, From: from}, nil
}

func serverFileProbe(c *config.ServerFile) health.Probe {
	p := health.TrackFile{Path: c.Path, Weight: c.Weight}
	switch {
	case c.Weight != 0:
		return health.WeightFile{TrackFile: p}
	case c.Reverse:
		return health.Reversed{Of: p}
	}
	return p
}

func scriptProbe(c config.ScriptCheck, env []string) (health.Script, error) {
	user, err := startup.User(c.User)
	return health.Script{Path: c.Path, Args: c.Args, Env: env, User: user}, err
}

// httpProbe takes the keys of a real server's check, which include those of a group's check.
func httpProbe(c config.ServerHTTP, pageURL string, from health.Source) (health.Probe, error) {
	p := health.HTTP{
		URL: pageURL, Status: c.Codes, MD5: c.MD5, MatchHeaders: c.MatchHeaders, From: from,
		Host: c.Host, ServerName: cmp.Or(c.ServerName, (&url.URL{Host: c.Host}).Hostname()), Insecure: c.Insecure,
	}
	var errBody, errNot, errRoots error
	if c.Body != "" {
		p.Body, errBody = regexp.Compile(c.Body)
	}
	if c.NotBody != "" {
		p.NotBody, errNot = regexp.Compile(c.NotBody)
	}
	p.Roots, errRoots = roots(c.CAFile, c.CA)
	return p, errors.Join(errBody, errNot, errRoots)
}

func tlsProbe(c config.ServerTLS, address string, from health.Source) (health.Probe, error) {
	pool, err := roots(c.CAFile, c.CA)
	return health.TLS{Address: address, Name: c.ServerName, ValidFor: c.ValidFor, Roots: pool, From: from}, err
}

func databaseProbe[P health.Probe](c *config.MySQLCheck, newProbe func(health.MySQLOptions) (P, error)) (health.Probe, error) {
	o := health.MySQLOptions{DSN: c.DSN.Reveal(), Query: c.Query, Expect: c.Expect}
	if c.ReadOnly != "any" {
		on := c.ReadOnly == "on"
		o.ReadOnly = &on
	}
	p, err := newProbe(o)
	switch {
	case err == nil:
		return p, nil
	case c.DSNFile != "":
		return nil, config.KeyError{Key: "dsn_file", Err: fmt.Errorf("%s: %w", c.DSNFile, err)}
	}
	return nil, config.KeyError{Key: "dsn_env", Err: err}
}

// roots returns the certificates of a CA file. Without a file it returns nil, which selects the
// system's certificates.
func roots(file string, text []byte) (*x509.CertPool, error) {
	pem, err := certs.Authority(file, text)
	if err != nil || pem == nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(pem)
	return pool, nil
}

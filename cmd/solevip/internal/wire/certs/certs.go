// Package certs loads the certificates that the configuration names, and reports when they expire.
// Package cert knows their format.
package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter/etcd"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/host/input"
	"github.com/solevip/solevip/internal/problem"
)

// The sections of the file that name a certificate of this node.
const (
	Cluster = "cluster.tls"
	Ledger  = "ledger.tls"
	Etcd    = "ledger.etcd.tls"
	Metrics = "metrics.tls"
)

// Load reads the certificate of a section. It is not for etcd's, which another authority issues.
func Load(section string, t config.TLS) (*cert.TLS, error) {
	if section == Ledger {
		return cert.LoadGuest(t.CA, t.Cert, t.Key)
	}
	return cert.Load(t.CA, t.Cert, t.Key)
}

// expiry reads a section's files and returns when they stop being valid. It caches nothing, because
// the etcd client also reads them for each connection.
func expiry(section string, t config.TLS) cert.End {
	if section != Etcd {
		own, err := Load(section, t)
		if err != nil {
			p := problem.Of(err, problem.CertificateUnusable)
			return cert.End{}.Faulty(p.What, p.Advice())
		}
		return endOf(section, own)()
	}
	end, err := cert.ClientEnd(cert.Files(t))
	if err != nil {
		return cert.End{}.Faulty(fmt.Sprintf("can't load this node's client certificate for etcd: %v", err), "install the certificate and its key again")
	}
	return end
}

// endOf selects the end that matters for a section. The readers of the metrics check all dates.
func endOf(section string, own *cert.TLS) func() cert.End {
	if section == Metrics {
		return own.EndForOthers
	}
	return own.End
}

// Warning returns an error if a certificate is unusable or expires soon.
func Warning(section string, t config.TLS) error {
	if p := expiry(section, t).Problem(time.Now()); !p.IsZero() {
		p.Device = section
		return p
	}
	return nil
}

func statusOf(section string, end cert.End) api.Certificate {
	p := end.Problem(time.Now())
	c := api.Certificate{Section: section, Warning: p.String(), Problem: p}
	if !end.At.IsZero() {
		c.Ends = end.At.UTC().Format(time.RFC3339)
	}
	return c
}

// Configured reads all certificates of a node, and describes them as its daemon would.
func Configured(conf config.Config, node string) []api.Certificate {
	named := map[string]config.TLS{Metrics: conf.Metrics.TLS}
	switch {
	case conf.Ledger.Etcd != nil:
		named[Etcd] = conf.Ledger.Etcd.TLS
		if conf.Ledger.Failsafe && len(conf.Successors(node)) > 0 {
			named[Cluster] = conf.Cluster.TLS
		}
	case len(conf.Ledger.Arbiters) > 0:
		named[Ledger] = conf.Ledger.TLS
	case conf.Protected():
		named[Cluster] = conf.Cluster.TLS
	}
	var out []api.Certificate
	for _, section := range slices.Sorted(maps.Keys(named)) {
		if t := named[section]; t.Cert != "" {
			out = append(out, statusOf(section, expiry(section, t.For(node))))
		}
	}
	return out
}

// Validator returns the check of a node's certificates for package config.
func Validator(node string) func(section string, files config.TLS) error {
	return func(section string, files config.TLS) error {
		switch section {
		case Etcd:
			if err := (etcd.TLS{CA: files.CA, Cert: files.Cert, Key: files.Key}).Check(); err != nil {
				return problem.Remedied(err, problem.PathUnusable, "put the files there that etcd's authority made")
			}
			return nil
		case Metrics:
			return nil // the cluster works without metrics
		}
		own, err := Load(section, files)
		switch {
		case errors.Is(err, cert.ErrKeyAsAuthority):
			return config.KeyError{Key: "ca", Err: err}
		case errors.Is(err, cert.ErrOver), err != nil && problem.Of(err, "").Remedy != "":
			return err
		case err != nil:
			return problem.Remedied(err, problem.PathUnusable, "make the files with "+problem.Solevip("cert", "issue", node))
		}
		if name := own.Node(); name != node {
			return problem.Mistake(fmt.Sprintf("the certificate is for node %q", name), "write {node} in the path for the node's name, or "+problem.Solevip("cert", "issue", node)+"; from another CA, request the common name "+node)
		}
		return nil
	}
}

// Authority returns the PEM text of a CA file, or nil if none is named. A file without a
// certificate is an error, because an empty text would select the system's authorities.
func Authority(file string, text []byte) ([]byte, error) {
	text, err := input.DecodePEM(text)
	if err != nil {
		return nil, config.KeyError{Key: "ca_file", Err: fmt.Errorf("%s: %w", file, err)}
	}
	if file != "" && !x509.NewCertPool().AppendCertsFromPEM(text) {
		return nil, config.KeyError{Key: "ca_file", Err: problem.Mistake("no certificate is in "+file, "put the authority's there, in PEM form")}
	}
	return text, nil
}

package wire

import (
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cert"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/input"
	"github.com/solevip/solevip/internal/problem"
)

// The sections of the file that name a certificate of this node.
const (
	ClusterTLS = "cluster.tls"
	LedgerTLS  = "ledger.tls"
	EtcdTLS    = "ledger.etcd.tls"
	MetricsTLS = "metrics.tls"
)

// loadCertificate reads what a section names, but for etcd's, which is no certificate of ours.
func loadCertificate(section string, t config.TLS) (*cert.TLS, error) {
	if section == LedgerTLS {
		return cert.LoadGuest(t.CA, t.Cert, t.Key)
	}
	return cert.Load(t.CA, t.Cert, t.Key)
}

// CertificateEnd is when what a section names stops to be good. Nothing is kept of it: etcd's is read for each connection, too.
func CertificateEnd(section string, t config.TLS) cert.End {
	if section != EtcdTLS {
		own, err := loadCertificate(section, t)
		if err != nil {
			p := problem.Of(err, problem.CertificateUnusable)
			return cert.End{}.Faulty(p.What, p.Advice())
		}
		return own.End()
	}
	pair, err := input.KeyPair(t.Cert, t.Key)
	if err != nil {
		return cert.End{}.Faulty(fmt.Sprintf("etcd can't be shown the node's certificate: %v", err), "put both files there anew")
	}
	return cert.End{Of: "the certificate " + t.Cert, At: pair.Leaf.NotAfter, Remedy: "renew it where it was made, and put both files there: no restart is needed"}
}

// CertificateWarning says what is to be done about a certificate before long.
func CertificateWarning(section string, t config.TLS) error {
	if p := CertificateEnd(section, t).Problem(time.Now()); !p.IsZero() {
		p.Device = section
		return p
	}
	return nil
}

// ending is a certificate that the daemon watches.
type ending struct {
	section string
	look    func() cert.End
}

// Certificate loads this node's certificate of a section, and has it watched.
func (w *Wiring) Certificate(section string, t config.TLS) (*cert.TLS, error) {
	own, err := loadCertificate(section, w.tlsFiles(section, t))
	if err == nil {
		w.endings = append(w.endings, ending{section, own.End})
	}
	return own, err
}

// certificates are how those that are watched stand now.
func (w *Wiring) certificates() []api.Certificate {
	var out []api.Certificate
	for _, e := range w.endings {
		out = append(out, CertificateStatus(e.section, e.look()))
	}
	return out
}

func CertificateStatus(section string, end cert.End) api.Certificate {
	p := end.Problem(time.Now())
	c := api.Certificate{Section: section, Warning: p.String(), Problem: p}
	if !end.At.IsZero() {
		c.Ends = end.At.UTC().Format(time.RFC3339)
	}
	return c
}

package config

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// Metrics is where Prometheus finds this node's, and people its page; nowhere unless Listen is given.
type Metrics struct {
	// Listen is an IP address and a port, the same on every node.
	Listen string `mapstructure:"listen"`
	// TLS is asked of whoever scrapes from elsewhere: a certificate of the authority CA.
	TLS TLS `mapstructure:"tls" hint:"write tls: {ca: ..., cert: ..., key: ...}"`
	// Insecure lets anybody who reaches the port read them.
	Insecure bool `mapstructure:"insecure" default:"false"`
}

// checkMetrics looks at who may read the metrics. They hold no secret, but they tell which node holds
// what and whose fence path is broken: when an attack would hurt most. So what other machines reach
// needs certificates on both sides, unless the opposite is spelt out.
func (d *document) checkMetrics(c *Config) {
	m := c.Metrics
	listen, err := netip.ParseAddrPort(m.Listen)
	secured := d.mentions("metrics.tls")
	switch {
	case !d.mentions("metrics") || d.anyWrong("metrics"):
		return
	case m.Listen == "":
		d.wrong("metrics.listen", "is missing", "write where to listen: listen: 127.0.0.1:9420; or remove metrics")
		return
	case err != nil || listen.Port() == 0 || listen.Addr().IsMulticast():
		d.wrong("metrics.listen", fmt.Sprintf("%q is not an IP address and a port", m.Listen), "write it like 127.0.0.1:9420, 0.0.0.0:9420 or [::]:9420")
		return
	case listen.Port() == c.Cluster.Port && !listen.Addr().IsLoopback():
		d.wrong("metrics.listen", fmt.Sprintf("%d is the port between the nodes", listen.Port()), "choose another: 9420")
	}
	switch {
	case secured && m.Insecure:
		d.wrong("metrics.insecure", "turns off the TLS that metrics.tls sets up", "remove one of them")
	case secured:
		d.checkTLSFiles("metrics.tls", m.TLS, "make an authority for it with solevip cert init --dir DIR, and certificates with solevip cert issue")
	case listen.Addr().IsLoopback():
	case m.Insecure:
		d.doubt("metrics.insecure", "whoever reaches "+m.Listen+" can read who holds what and whose fence path is broken",
			"let a firewall admit only Prometheus, or set up metrics.tls")
	default:
		d.wrong("metrics.listen", fmt.Sprintf("%v is reached from other machines, and nothing says who may read", listen.Addr()),
			"set up metrics.tls: {ca: ..., cert: ..., key: ...}; or listen on 127.0.0.1; or spell out insecure: true")
	}
}

// checkTLSFiles looks at the three files of a TLS.
func (d *document) checkTLSFiles(section string, t TLS, howto string) {
	shaped := !d.anyWrong(section)
	for _, f := range []struct{ key, path string }{{"ca", t.CA}, {"cert", t.Cert}, {"key", t.Key}} {
		p := section + "." + f.key
		if !d.mentions(p) && shaped {
			d.wrong(p, "is missing", "write all three: ca, cert and key; "+howto)
		}
		d.absolute(p, f.path)
		if f.key == "ca" {
			d.placeholders(p, f.path)
		} else {
			d.placeholders(p, f.path, "{node}")
		}
	}
}

// tls makes sure that the files of a TLS are there.
func (r reader) tls(section string, t TLS) {
	before := len(r.wrongs)
	r.present(section+".ca", t.CA)
	if r.node == "" && strings.Contains(t.Cert+t.Key, "{node}") {
		return // whose?
	}
	t = t.For(r.node)
	r.present(section+".cert", t.Cert)
	r.private(section+".key", t.Key)
	if t.CA == "" || len(r.wrongs) > before {
		return
	}
	at := section + ".cert"
	if t.Cert == "" { // etcd may ask for none
		at = section + ".ca"
	}
	if r.machine.Certificate != nil {
		err := r.machine.Certificate(section, t)
		if key, ok := errors.AsType[KeyError](err); ok {
			at, err = section+"."+key.Key, key.Err
		}
		r.refused(at, problem.PathUnusable, err)
	}
	if r.machine.Doubtful != nil && t.Cert != "" && len(r.wrongs) == before {
		r.faults = &r.warnings
		r.refused(section+".cert", problem.FileDoubtful, r.machine.Doubtful(section, t))
	}
}

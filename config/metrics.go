package config

import (
	"fmt"
	"net/netip"

	"github.com/solevip/solevip/config/internal/report"
)

// Metrics configures the server for Prometheus and the status page. It is off unless Listen is set.
type Metrics struct {
	// Listen is an IP address and a port, the same on every node.
	Listen string `mapstructure:"listen"`
	// TLS requires clients to present a certificate of the authority CA.
	TLS TLS `mapstructure:"tls" hint:"write tls: {ca: ..., cert: ..., key: ...}"`
	// Insecure lets anyone who reaches the port read the metrics.
	Insecure bool `mapstructure:"insecure" default:"false"`
}

// validateMetrics restricts who may read the metrics. They hold no secret, but they show the
// holders and the broken fence paths, and so when an attack would hurt most. An address that other
// computers reach therefore needs mutual TLS, unless insecure is set.
func validateMetrics(rep *report.Report, c *Config) {
	m := c.Metrics
	listen, err := netip.ParseAddrPort(m.Listen)
	secured := rep.Has("metrics.tls")
	switch {
	case !rep.Has("metrics") || rep.HasError("metrics"):
		return
	case m.Listen == "":
		rep.Error("metrics.listen", "is missing", "write where to listen: listen: 127.0.0.1:9420; or remove metrics")
		return
	case err != nil || listen.Port() == 0 || listen.Addr().IsMulticast():
		rep.Error("metrics.listen", fmt.Sprintf("%q is not an IP address and a port", m.Listen), "write it like 127.0.0.1:9420, 0.0.0.0:9420 or [::]:9420")
		return
	case listen.Port() == c.Cluster.Port && !listen.Addr().IsLoopback():
		rep.Error("metrics.listen", fmt.Sprintf("%d is the port between the nodes", listen.Port()), "choose another: 9420")
	}
	switch {
	case secured && m.Insecure:
		rep.Error("metrics.insecure", "turns off the TLS that metrics.tls sets up", "remove one of them")
	case secured:
		validateTLSFiles(rep, "metrics.tls", m.TLS, "make an authority for it with solevip cert init --dir DIR, and certificates with solevip cert issue")
	case listen.Addr().IsLoopback():
	case m.Insecure:
		rep.Warn("metrics.insecure", "anyone who can reach "+m.Listen+" can read the cluster's status, including which fence devices fail",
			"let a firewall admit only Prometheus, or set up metrics.tls")
	default:
		rep.Error("metrics.listen", fmt.Sprintf("%v is reachable from other machines without authentication", listen.Addr()),
			"set up metrics.tls: {ca: ..., cert: ..., key: ...}; or listen on 127.0.0.1; or spell out insecure: true")
	}
}

func resolveMetrics(rs *resolver, m Metrics) {
	if m.TLS.CA != "" {
		resolveTLS(rs, "metrics.tls", m.TLS)
	}
}

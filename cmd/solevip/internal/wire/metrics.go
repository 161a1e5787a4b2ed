package wire

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/solevip/solevip/api/page"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/readers"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/metrics"
	"github.com/solevip/solevip/internal/network/limit"
	"github.com/solevip/solevip/internal/problem"
)

// listenForMetrics opens the metrics port, if one is configured.
func (w *Wiring) listenForMetrics(o *daemon.Options) (err error) {
	m := w.env.Conf.Metrics
	if m.Listen == "" {
		return nil
	}
	if m.TLS.CA != "" {
		if w.metricsTLS, err = w.certs.Load(certs.Metrics, m.TLS); err != nil {
			return err
		}
	}
	w.metricsPort = startup.Listen(w.env, o, problem.MetricsNotServed, "no metrics are served", m.Listen)
	return nil
}

// ServeMetrics serves the metrics and the status page until the cleanup.
func (w *Wiring) ServeMetrics(n metrics.Node) {
	if w.metricsPort == nil {
		return
	}
	log := w.env.Log.With("component", "metrics")
	mux := http.NewServeMux()
	whole := page.Handler(w.env.Node, n)
	mux.Handle("/holder/", whole)
	if w.metricsTLS != nil || w.env.Conf.Metrics.Insecure {
		mux.Handle("/", whole)
	} else { // the port is on the loopback interface, where every local user reaches it
		mux.Handle("/", readers.Choose(whole, page.Handler(w.env.Node, page.WithoutText(n))))
	}
	mux.Handle("/metrics", limit.Share(metrics.Handler(metrics.Options{Node: n, Cluster: w.env.Conf.Cluster.Name, Version: app.Version(), Counters: w.counters, Log: log})))
	s := &http.Server{
		Handler:           mux,
		ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, WriteTimeout: 20 * time.Second, IdleTimeout: 2 * time.Minute,
		MaxHeaderBytes: 16 << 10,
		ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	w.metricsPort(func(l net.Listener) error {
		if a, ok := l.Addr().(*net.TCPAddr); ok && a.IP.IsLoopback() {
			s.Handler = localHostsOnly(mux)
		}
		if w.metricsTLS != nil {
			l = tls.NewListener(l, w.metricsTLS.Server)
		}
		limit.Server(s, limit.Clients(), log)
		log.Info("serving metrics and the status page", "listen", l.Addr().String())
		if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
	w.env.OnStop("metrics", s.Close)
}

// localHostsOnly protects a port on the loopback interface from DNS rebinding, by which a web site
// could read it through a local browser. The Host header must be an address, or a name without
// dots.
func localHostsOnly(h http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		host := (&url.URL{Host: r.Host}).Hostname()
		if _, err := netip.ParseAddr(host); err != nil && r.TLS == nil && strings.Contains(host, ".") {
			http.Error(rw, "ask for localhost, or for an address", http.StatusMisdirectedRequest)
			return
		}
		h.ServeHTTP(rw, r)
	})
}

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
	"github.com/solevip/solevip/cert"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/internal/limit"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/metrics"
)

// metricsPort listens for scrapes; nil when the file asks for none.
func (w *Wiring) metricsPort() (net.Listener, error) {
	m := w.Conf.Metrics
	if m.Listen == "" {
		return nil, nil
	}
	var t *cert.TLS
	if m.TLS.CA != "" {
		var err error
		if t, err = w.Certificate(MetricsTLS, m.TLS); err != nil {
			return nil, err
		}
	}
	l, err := net.Listen("tcp", m.Listen)
	if err == nil && t != nil {
		l = tls.NewListener(l, t.Server)
	}
	return l, err
}

// openMetrics begins to listen and to count. What goes wrong is a warning: a cluster whose nodes are
// not watched is better than none.
func (w *Wiring) openMetrics() {
	w.counters = metrics.NewCounters(w.advertCounts)
	var err error
	if w.metrics, err = w.metricsPort(); err != nil {
		w.lack(problem.MetricsNotServed, "no metrics are served", err)
	}
}

// ServeMetrics answers scrapes, and whoever wants to look, until the undo stack ends it.
func (w *Wiring) ServeMetrics(n metrics.Node) {
	if w.metrics == nil {
		return
	}
	log := w.log.With("component", "metrics")
	mux := http.NewServeMux()
	mux.Handle("/", page.Handler(w.Node, n))
	mux.Handle("/metrics", limit.Share(metrics.Handler(metrics.Options{Node: n, Cluster: w.Conf.Cluster.Name, Version: app.Version(), Counters: w.counters, Log: log})))
	s := &http.Server{
		Handler:           mux,
		ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, WriteTimeout: 20 * time.Second, IdleTimeout: 2 * time.Minute,
		MaxHeaderBytes: 16 << 10,
		ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	if a, ok := w.metrics.Addr().(*net.TCPAddr); ok && a.IP.IsLoopback() {
		s.Handler = nearby(mux)
	}
	limit.Server(s, limit.Clients(), log)
	done := make(chan error, 1)
	go func() { done <- s.Serve(w.metrics) }()
	w.undo.OnStop("metrics", func() error {
		err := s.Close()
		if served := <-done; !errors.Is(served, http.ErrServerClosed) {
			err = errors.Join(err, served)
		}
		return err
	})
	log.Info("metrics", "listen", w.metrics.Addr().String())
}

// nearby keeps web sites out of what only this machine's users may read. One could have its own name lead to 127.0.0.1, and ask in the
// browser of somebody here or at the other end of a tunnel; so whoever asks does it by address, or by a name without dots.
func nearby(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := (&url.URL{Host: r.Host}).Hostname()
		if _, err := netip.ParseAddr(host); err != nil && r.TLS == nil && strings.Contains(host, ".") {
			http.Error(w, "ask for localhost, or for an address", http.StatusMisdirectedRequest)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// advertCounts are those of every VRRP socket, added up by interface.
func (w *Wiring) advertCounts() []metrics.Adverts {
	at := map[string]int{}
	var out []metrics.Adverts
	for _, l := range w.links {
		s, name := l.Stats(), l.Interface()
		i, known := at[name]
		if !known {
			i = len(out)
			at[name] = i
			out = append(out, metrics.Adverts{Interface: name, Dropped: map[string]uint64{}})
		}
		out[i].Sent += s.Sent
		out[i].Received += s.Received
		for reason, n := range s.Dropped {
			out[i].Dropped[string(reason)] += n
		}
	}
	return out
}

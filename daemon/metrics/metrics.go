// Package metrics shows a node to Prometheus: what its status says, as gauges that are made from one
// status per scrape, and what a status can't say, how often things happened and how long they took, as
// counters.
//
// It holds no second truth: a gauge is what `solevip status` would have said at that moment. It decides
// nothing and listens nowhere; docs/monitoring.md lists what it shows, and packaging/prometheus.rules.yaml
// says when that should wake somebody.
package metrics

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/solevip/solevip/api"
)

// Node is who is asked for a status; package daemon implements it.
type Node interface {
	Status(ctx context.Context) (api.Status, error)
}

// Adverts counts the VRRP packets of an interface.
type Adverts struct {
	Interface      string
	Sent, Received uint64
	Dropped        map[string]uint64 // by reason
}

// Counters count what happens on a node. They may be used by several goroutines.
type Counters struct {
	renewals     *prometheus.CounterVec
	renewalTook  prometheus.Histogram
	hooks        *prometheus.CounterVec
	hookTook     *prometheus.SummaryVec
	checks       *prometheus.CounterVec
	checkTook    *prometheus.SummaryVec
	fences       *prometheus.CounterVec
	fenceTook    *prometheus.SummaryVec
	advertCounts func() []Adverts
}

// NewCounters are counters at zero. How many adverts there were is asked with each scrape; adverts may be nil.
func NewCounters(adverts func() []Adverts) *Counters {
	count := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	took := func(name, help string, labels ...string) *prometheus.SummaryVec { // sum and count, no quantiles
		return prometheus.NewSummaryVec(prometheus.SummaryOpts{Name: name, Help: help}, labels)
	}
	if adverts == nil {
		adverts = func() []Adverts { return nil }
	}
	c := &Counters{
		renewals: count("solevip_beats_total", "Lease renewals of this node by outcome: agreed, refused or lost (no answer in time).", "outcome"),
		renewalTook: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "solevip_beat_duration_seconds", Help: "Time from sending a lease renewal until it was agreed.",
			Buckets: []float64{.0005, .001, .002, .005, .01, .02, .05, .1, .2, .5, 1, 2, 5},
		}),
		hooks:        count("solevip_hooks_total", "Hooks that ended, by outcome: ok or failed.", "group", "stage", "outcome"),
		hookTook:     took("solevip_hook_duration_seconds", "Time that hooks took.", "group", "stage"),
		checks:       count("solevip_checks_total", "Answers of health checks, by outcome: good or bad.", "group", "check", "outcome"),
		checkTook:    took("solevip_check_duration_seconds", "Time that health checks took to answer.", "group", "check"),
		fences:       count("solevip_fences_total", "Fences that this node carried out, by outcome: off, not-off or unknown.", "target", "method", "outcome"),
		fenceTook:    took("solevip_fence_duration_seconds", "Time from the decision to fence until its outcome was known.", "target"),
		advertCounts: adverts,
	}
	for _, outcome := range []string{"agreed", "refused", "lost"} { // as ExpectHook
		c.renewals.WithLabelValues(outcome)
	}
	return c
}

// Renewal counts a lease renewal by its outcome.
func (c *Counters) Renewal(outcome string, took time.Duration) {
	c.renewals.WithLabelValues(outcome).Inc()
	if outcome == "agreed" {
		c.renewalTook.Observe(took.Seconds())
	}
}

// Hook counts a hook that ended.
func (c *Counters) Hook(group, stage, outcome string, took time.Duration) {
	c.hooks.WithLabelValues(group, stage, outcome).Inc()
	c.hookTook.WithLabelValues(group, stage).Observe(took.Seconds())
}

// CheckOf is [Counters.Check] for one check that answers often. It looks its series up once.
func (c *Counters) CheckOf(group, check string) func(err error, took time.Duration) {
	good, times := c.checks.WithLabelValues(group, check, "good"), c.checkTook.WithLabelValues(group, check)
	return func(err error, took time.Duration) {
		if err != nil {
			c.Check(group, check, err, took)
			return
		}
		good.Inc()
		times.Observe(took.Seconds())
	}
}

// Check counts an answer of a health check.
func (c *Counters) Check(group, check string, err error, took time.Duration) {
	outcome := "good"
	if err != nil {
		outcome = "bad"
	}
	c.checks.WithLabelValues(group, check, outcome).Inc()
	c.checkTook.WithLabelValues(group, check).Observe(took.Seconds())
}

// Fence counts a fence that ended.
func (c *Counters) Fence(target, method, outcome string, took time.Duration) {
	c.fences.WithLabelValues(target, method, outcome).Inc()
	c.fenceTook.WithLabelValues(target).Observe(took.Seconds())
}

// ExpectHook makes hooks that have not run yet count as none: an alert on an increase needs a zero to begin from.
func (c *Counters) ExpectHook(group, stage string) {
	for _, outcome := range []string{"ok", "failed"} {
		c.hooks.WithLabelValues(group, stage, outcome)
	}
}

// ExpectCheck is as [Counters.ExpectHook].
func (c *Counters) ExpectCheck(group, check string) {
	for _, outcome := range []string{"good", "bad"} {
		c.checks.WithLabelValues(group, check, outcome)
	}
}

// Options say who is shown.
type Options struct {
	Node             Node
	Cluster, Version string
	Counters         *Counters
	Log              *slog.Logger
}

// Handler answers scrapes. All that is solevip's has the cluster as a label, so that one Prometheus
// keeps groups of the same name in two clusters apart.
func Handler(o Options) http.Handler {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	c := o.Counters
	prometheus.WrapRegistererWith(prometheus.Labels{"cluster": o.Cluster}, r).MustRegister(
		&statusCollector{node: o.Node, version: o.Version, log: o.Log}, advertCollector{c.advertCounts},
		c.renewals, c.renewalTook, c.hooks, c.hookTook, c.checks, c.checkTook, c.fences, c.fenceTook,
	)
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(r, promhttp.HandlerOpts{
		ErrorLog: slog.NewLogLogger(o.Log.Handler(), slog.LevelWarn), ErrorHandling: promhttp.ContinueOnError,
		MaxRequestsInFlight: 4, Timeout: 10 * time.Second,
	}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		mux.ServeHTTP(w, r)
	})
}

// advertCollector shows what the VRRP sockets counted.
type advertCollector struct{ counts func() []Adverts }

var (
	advertsSent     = desc("solevip_adverts_sent_total", "VRRP packets sent.", "interface")
	advertsReceived = desc("solevip_adverts_received_total", "VRRP adverts that were well formed and from the link.", "interface")
	advertsDropped  = desc("solevip_adverts_dropped_total", "VRRP packets dropped, by reason.", "interface", "reason")
)

func (advertCollector) Describe(out chan<- *prometheus.Desc) {
	out <- advertsSent
	out <- advertsReceived
	out <- advertsDropped
}

func (a advertCollector) Collect(out chan<- prometheus.Metric) {
	for _, n := range a.counts() {
		out <- prometheus.MustNewConstMetric(advertsSent, prometheus.CounterValue, float64(n.Sent), n.Interface)
		out <- prometheus.MustNewConstMetric(advertsReceived, prometheus.CounterValue, float64(n.Received), n.Interface)
		for reason, count := range n.Dropped {
			out <- prometheus.MustNewConstMetric(advertsDropped, prometheus.CounterValue, float64(count), n.Interface, reason)
		}
	}
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

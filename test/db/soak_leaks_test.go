package db_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

// resources are what a daemon could leak. The slack covers caches and pools that fill up, such as
// Raft's three connections to each peer.
var resources = [...]struct {
	name, metric string
	unit, slack  float64
}{
	{"MB resident", "process_resident_memory_bytes", megabyte, 16},
	{"MB heap goal", "go_memstats_next_gc_bytes", megabyte, 6}, // twice the live heap, whatever garbage there is
	{"descriptors", "process_open_fds", 1, 8},
	{"goroutines", "go_goroutines", 1, 10},
	{"threads", "go_threads", 1, 8},
}

// fewestSamples of one process in one role are needed to tell growth from noise.
const fewestSamples = 15

// usageSample is what a daemon uses after a step, in a healthy cluster.
type usageSample struct {
	at      time.Time
	role    daemonRole
	amounts [len(resources)]float64
	// A restart changes started. A reload keeps the process, but counts its allocations from zero.
	started, allocations float64
}

// daemonRole keeps samples apart, because a primary and a Raft leader need more than the others.
type daemonRole struct{ primary, leader bool }

// usageSeries has samples of one process, oldest first.
type usageSeries []usageSample

// usageLog has a series for each process of each node.
type usageLog map[string][]usageSeries

// add reports whether the sample is of another process than the one before.
func (u usageLog) add(node string, sample usageSample) (restarted bool) {
	runs := u[node]
	if n := len(runs) - 1; n >= 0 {
		if last := runs[n][len(runs[n])-1]; sample.started == last.started && sample.allocations >= last.allocations {
			runs[n] = append(runs[n], sample)
			return false
		}
	}
	u[node] = append(runs, usageSeries{sample})
	return len(runs) > 0
}

// byRole returns the samples of each role that has enough of them.
func (s usageSeries) byRole() (out []usageSeries) {
	for _, role := range []daemonRole{{false, false}, {false, true}, {true, false}, {true, true}} {
		if same := slices.DeleteFunc(slices.Clone(s), func(u usageSample) bool { return u.role != role }); len(same) >= fewestSamples {
			out = append(out, same)
		}
	}
	return out
}

// thirds returns the amounts of a resource in the first and the last third of a series, sorted.
func (s usageSeries) thirds(resource int) (early, late []float64) {
	for i := range len(s) / 3 {
		early, late = append(early, s[i].amounts[resource]), append(late, s[len(s)-1-i].amounts[resource])
	}
	slices.Sort(early)
	slices.Sort(late)
	return early, late
}

// leaks judges the running processes. A peak passes, but a leak lifts even the lowest recent value
// above what was usual at first.
func (u usageLog) leaks() (err error) {
	for node, runs := range u {
		for _, series := range runs[len(runs)-1].byRole() {
			for i, r := range resources {
				if early, late := series.thirds(i); late[0] > early[len(early)/2]+r.slack {
					err = errors.Join(err, fmt.Errorf("the daemon on %s grew from %.0f to %.0f %s, in the role %+v", node, early, late, r.name, series[0].role))
				}
			}
		}
	}
	return err
}

// summary describes a node's longest-lived process, with early and late medians in its commonest role.
func (u usageLog) summary(node string) string {
	byLength := func(a, b usageSeries) int { return len(a) - len(b) }
	run := slices.MaxFunc(u[node], byLength)
	text := fmt.Sprintf("the longest-lived of %d daemons ran for %d steps (%v)", len(u[node]), len(run)-1, run[len(run)-1].at.Sub(run[0].at).Round(time.Second))
	roles := run.byRole()
	if len(roles) == 0 {
		return text + ", too few to check for leaks"
	}
	for i, r := range resources {
		early, late := slices.MaxFunc(roles, byLength).thirds(i)
		text += fmt.Sprintf(", %.0f -> %.0f %s", early[len(early)/2], late[len(late)/2], r.name)
	}
	return text
}

func (s *soak) recordUsage(state healthyState) {
	for _, node := range s.clusterNodes() {
		metric := s.scrape(node)
		sample := usageSample{at: now(), role: daemonRole{node == state.primary, node == state.leader},
			started: metric("process_start_time_seconds"), allocations: metric("go_memstats_mallocs_total")}
		for i, r := range resources {
			sample.amounts[i] = metric(r.metric) / r.unit
		}
		if *stories {
			s.t.Logf("%s %+v uses %.0f", node, sample.role, sample.amounts)
		}
		if s.usage.add(node, sample) && !s.step.endsDaemon {
			s.t.Fatalf("the daemon on %s has restarted", node)
		}
	}
}

// scrape reads a daemon's metrics in its own network, and returns a function that looks one up.
func (s *soak) scrape(node string) func(name string) float64 {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return s.Dial(ctx, node, address) }
	scraper := http.Client{Timeout: patience, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true, DisableCompression: true}}
	response, err := scraper.Get("http://127.0.0.1:9420/metrics")
	s.must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	s.must(err)
	return func(name string) (value float64) {
		_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
		if _, err := fmt.Sscan(rest, &value); err != nil {
			s.t.Fatalf("metric %s of %s: %v", name, node, err)
		}
		return value
	}
}

func TestJudgeOnLeaks(t *testing.T) {
	const steps = 80
	for _, tt := range []struct {
		name     string
		amount   func(step int) int
		lifetime int // in steps, between two reloads
		leaks    bool
	}{
		{"steady", func(int) int { return 0 }, steps, false},
		{"peaks", func(step int) int { return step % 2 * step }, steps, false},
		{"a cache that fills at the start", func(step int) int { return min(step, 1) * 50 }, steps, false},
		{"more after a reload", func(step int) int { return step / 20 * 50 }, 20, false},
		{"a leak in each step", func(step int) int { return step }, steps, true},
		{"a leak in every tenth step", func(step int) int { return step / 10 * 10 }, steps, true},
		{"a leak that a reload ends", func(step int) int { return step % 50 }, 50, true},
	} {
		for i, r := range resources {
			log, found := usageLog{}, false
			for step := range steps {
				sample := usageSample{role: daemonRole{primary: step >= 50}, allocations: float64(step % tt.lifetime)}
				if sample.amounts[i] = float64(30 + tt.amount(step)); sample.role.primary {
					sample.amounts[i] += 40
				}
				log.add("db1", sample)
				found = found || log.leaks() != nil
			}
			if found != tt.leaks {
				t.Errorf("%s, %s: a leak was found: %v", tt.name, r.name, found)
			}
		}
	}
}

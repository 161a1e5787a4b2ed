// Package probing runs a daemon's probes of the VIPs and node ports that other members hold. Package
// vipprobe makes the decisions, and the drivers make the connections.
package probing

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/vipprobe"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// Server is the part of a driver that probes.
type Server interface {
	Greet(ctx context.Context, server dbstate.Peer, at netip.AddrPort) dbstate.Greeting
}

// Runner probes for all of a node's databases.
type Runner struct {
	prober   *vipprobe.Prober
	servers  map[string]Server // by the database's group
	status   func(context.Context) (api.Status, error)
	log      *slog.Logger
	problems atomic.Pointer[[]problem.Problem]
}

// New returns a runner that has not run yet. The configuration must have the servers' ports.
func New(conf config.Config, servers map[string]Server, stateDir string,
	status func(context.Context) (api.Status, error), log *slog.Logger) *Runner {
	var groups []vipprobe.Group
	for _, g := range conf.Groups {
		if of, _ := conf.Group(cmp.Or(g.Reads, g.Name)); servers[of.Name] != nil {
			groups = append(groups, groupOf(g, of))
		}
	}
	log = log.With("component", "probe")
	memory := files{dir: filepath.Join(stateDir, "answered"), log: log}
	r := &Runner{prober: vipprobe.New(groups, memory), servers: servers, status: status, log: log}
	r.problems.Store(new([]problem.Problem))
	return r
}

// groupOf leaves out link-local VIPs, which may only be there for VRRP.
func groupOf(g, database config.Group) vipprobe.Group {
	db := database.Database
	out := vipprobe.Group{Name: g.Name, Database: database.Name, NodePort: g.NodePort}
	for _, a := range slices.DeleteFunc(g.VIPs(), netip.Addr.IsLinkLocalUnicast) {
		out.VIPs = append(out.VIPs, netip.AddrPortFrom(a, db.Port))
	}
	for _, m := range database.Members {
		out.Servers = append(out.Servers, dbstate.Peer{Node: m, Address: netip.AddrPortFrom(db.Addresses[m], db.Port)})
	}
	return out
}

// Problems returns those of the last round. It may be called at any time.
func (r *Runner) Problems() []problem.Problem { return *r.problems.Load() }

// Run probes until the context ends.
func (r *Runner) Run(ctx context.Context) {
	began := time.Now()
	now := func() time.Duration { return time.Since(began) }
	for pause := time.Second; sleep.For(ctx, pause); pause = r.prober.Wake(now()) - now() {
		s, _ := r.status(ctx) // an empty status suspends the probes
		due := r.prober.Due(now(), s)
		r.publish()
		results := make([]dbstate.Greeting, len(due))
		var all sync.WaitGroup
		for i, t := range due {
			all.Go(func() { results[i] = r.servers[t.Database].Greet(ctx, t.Server, t.At) })
		}
		if all.Wait(); ctx.Err() != nil {
			return
		}
		for i, t := range due {
			r.prober.Record(now(), t, results[i])
		}
		r.publish()
	}
}

func (r *Runner) publish() {
	all := r.prober.Problems()
	was := *r.problems.Swap(&all)
	for _, p := range all {
		if !slices.ContainsFunc(was, func(o problem.Problem) bool { return o.Device == p.Device }) {
			r.log.Warn("the database no longer answers this node's probes", "group", p.Group, "reason", p.String())
		}
	}
}

// files has an empty file for each address that has answered. It caches nothing, because an operator
// may remove one.
type files struct {
	dir string
	log *slog.Logger
}

func (f files) path(t vipprobe.Target) string {
	return filepath.Join(f.dir, t.Group+"@"+t.At.String())
}

func (f files) Remembers(t vipprobe.Target) bool {
	_, err := os.Stat(f.path(t))
	return err == nil
}

func (f files) Remember(t vipprobe.Target) {
	if f.Remembers(t) {
		return
	}
	if err := cmp.Or(os.MkdirAll(f.dir, 0o700), os.WriteFile(f.path(t), nil, 0o600)); err != nil {
		f.log.Debug("an answered probe was not recorded", "group", t.Group, "error", err) // the next one retries
		return
	}
	f.log.Info("the database answers this node's probes", "group", t.Group, "at", t.At.String())
}

func (f files) ForgetCommand(t vipprobe.Target) string { return problem.Command("rm", f.path(t)) }

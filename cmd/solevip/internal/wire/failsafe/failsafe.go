// Package failsafe connects a member to its heirs, as ledger.failsafe asks: it opens the port,
// passes requests to the daemon, and probes the heirs. Package promise has the protocol.
package failsafe

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/arbiter/promise"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode"
)

// listenAgain is the pause between attempts to open the port.
const listenAgain = 250 * time.Millisecond

// Port is a member's end of the requests for promises. A nil Port means that failsafe is off.
type Port struct {
	env     *startup.Env
	log     *slog.Logger
	client  *promise.Client
	server  *promise.Server
	closed  atomic.Pointer[api.Problem] // set while the port can't be opened
	probers []*prober

	asked    func()
	attached chan struct{} // closed once daemon is set
	daemon   *daemon.Daemon
}

// Start lets the daemon ask its heirs, and opens the port unless that is the embedded Raft's.
// Requests wait for [Port.Attach], and each of them calls asked first. The port also serves others.
func Start(env *startup.Env, store *certs.Store, o *daemon.Options, others raftnode.Protocols, asked func()) *Port {
	conf := env.Conf
	if !conf.Ledger.Failsafe || len(conf.Successors(env.Node)) == 0 {
		return nil
	}
	opt, err := options(conf, env.Node, store)
	if err != nil {
		if conf.Ledger.Etcd != nil { // the other ledgers need the same files, and report them
			env.Degrade(problem.FailsafeNotServed, "failsafe is off on "+env.Node, err)
		}
		return nil
	}
	p := &Port{env: env, log: env.Log.With("component", "failsafe"), asked: asked, attached: make(chan struct{})}
	opt.Check, opt.Others = p.check, others
	p.client, p.server = promise.NewClient(opt), promise.NewServer(opt, p.answer)
	env.OnStop("failsafe connections", func() error { p.client.Close(); return nil })
	o.AskSuccessor = p.client.Ask
	for _, successor := range conf.Successors(env.Node) {
		p.probers = append(p.probers, &prober{successor: successor, ttl: conf.Timing.TTL, log: p.log, probe: func(ctx context.Context) api.Problem {
			return probe(ctx, p.client.Probe, conf, env.Node, successor)
		}})
	}
	startup.AddProblems(o, p.problems)
	if conf.Ledger.Etcd != nil || len(conf.Ledger.Arbiters) > 0 {
		env.Go("cluster port", p.listen)
	}
	return p
}

func options(conf config.Config, node string, store *certs.Store) (o promise.Options, err error) {
	o = promise.Options{Cluster: conf.Cluster.Name, Peers: Members(conf, node, conf.Cluster.Port)}
	o.TLS, err = Certificates(conf, node, store)
	return o, err
}

// Members returns a port of each member other than node.
func Members(conf config.Config, node string, port uint16) map[string]netip.AddrPort {
	all := map[string]netip.AddrPort{}
	for _, n := range conf.Cluster.Nodes {
		if n.Name != node && n.Role != config.Arbiter && n.Address.IsValid() {
			all[n.Name] = netip.AddrPortFrom(n.Address, port)
		}
	}
	return all
}

// Certificates loads what a member shows to the others at the cluster port.
func Certificates(conf config.Config, node string, store *certs.Store) (t *cert.TLS, err error) {
	if len(conf.Ledger.Arbiters) > 0 {
		t, err = store.Load(certs.Ledger, conf.Ledger.TLS)
	} else {
		t, err = store.Load(certs.Cluster, conf.Cluster.TLS)
	}
	if err == nil && t.Node() != node {
		err = fmt.Errorf("the certificate is for node %q", t.Node())
	}
	return t, err
}

func address(conf config.Config, node string) netip.AddrPort {
	n, _ := conf.Node(node)
	return netip.AddrPortFrom(n.Address, conf.Cluster.Port)
}

// Protocols returns what the embedded Raft must serve on its port, including others.
func (p *Port) Protocols(others raftnode.Protocols) raftnode.Protocols {
	if p == nil {
		return others
	}
	all := raftnode.Protocols{promise.Protocol: p.server.ServeConn}
	maps.Copy(all, others)
	return all
}

// Attach passes the requests to the daemon from now on, and begins to probe the heirs.
func (p *Port) Attach(d *daemon.Daemon) {
	if p == nil {
		return
	}
	p.daemon = d
	close(p.attached)
	for _, pr := range p.probers {
		p.env.Go("probe of "+pr.successor, func(ctx context.Context) { pr.run(ctx, d) })
	}
}

func (p *Port) answer(ctx context.Context, r claim.PromiseRequest) (claim.Promise, error) {
	p.asked()
	select {
	case <-p.attached:
		return p.daemon.Promise(ctx, r)
	case <-ctx.Done():
		return claim.Promise{}, fmt.Errorf("the daemon of %s is still starting", p.env.Node)
	}
}

func (p *Port) check(ctx context.Context, member string) error {
	select {
	case <-p.attached:
		return p.daemon.CheckFailsafe(ctx, member)
	default:
		return fmt.Errorf("the daemon of %s is still starting", p.env.Node)
	}
}

// listen opens the port as soon as it can, and serves it until ctx ends.
func (p *Port) listen(ctx context.Context) {
	at := address(p.env.Conf, p.env.Node)
	for ; ctx.Err() == nil; wire.Pause(ctx, nil, listenAgain) {
		ln, err := net.Listen("tcp", at.String())
		if err == nil {
			p.closed.Store(nil)
			p.log.Info("cluster port open", "listen", at)
			p.server.Serve(ctx, ln)
			return
		}
		closed := api.Problem{
			Code:   problem.FailsafeNotServed,
			What:   fmt.Sprintf("%s can't listen at %v (%s), so the other members' groups would stop if the quorum were lost", p.env.Node, at, wire.Explain(err).What),
			Remedy: "free the port, or correct cluster.port or the node's address; the daemon keeps trying",
		}
		if p.closed.Swap(&closed) == nil {
			p.log.Warn(closed.String())
		}
	}
}

func (p *Port) problems() (all []api.Problem) {
	if closed := p.closed.Load(); closed != nil {
		all = append(all, *closed)
	}
	for _, pr := range p.probers {
		if found := pr.found.Load(); found != nil {
			all = append(all, *found)
		}
	}
	return all
}

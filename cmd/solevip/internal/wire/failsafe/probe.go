package failsafe

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter/promise"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

const (
	probePause   = 10 * time.Second
	probeTimeout = 3 * time.Second
	// failuresToReport are needed in a row, each after a new beat of the heir. A restart causes two
	// at most.
	failuresToReport = 3
)

// Try probes a node's heir once, without a daemon. The failure is zero if the heir answers; for the
// obstacle see [promise.Client.Check]. An error means that the node's certificate can't be used.
func Try(ctx context.Context, conf config.Config, node, heir string) (failure api.Problem, obstacle string, _ error) {
	o, err := options(conf, node, certs.NewStore(startup.Offline(conf, node, app.Paths{})))
	if err != nil {
		return api.Problem{}, "", err
	}
	c := promise.NewClient(o)
	defer c.Close()
	failure = probe(ctx, func(ctx context.Context, heir string) (err error) {
		obstacle, err = c.Check(ctx, heir)
		return err
	}, conf, node, heir)
	return failure, obstacle, nil
}

func probe(ctx context.Context, send func(context.Context, string) error, conf config.Config, node, heir string) api.Problem {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := send(ctx, heir)
	if err == nil {
		return api.Problem{}
	}
	cause := wire.Explain(err)
	p := api.Problem{
		Code: problem.HeirUnreachable, Node: heir,
		What:   fmt.Sprintf("%s can't reach %s at %v (%s), so failsafe mode could not keep the VIPs up if the quorum were lost", node, heir, address(conf, heir), cause.What),
		Remedy: fmt.Sprintf("let TCP port %d through between the members", conf.Cluster.Port),
	}
	const sameKey = "give ledger.failsafe the same value on all members"
	switch op, _ := errors.AsType[*net.OpError](err); {
	case cause.Advice() != "":
		p.Remedy = cause.Advice()
	case errors.Is(err, promise.ErrOff):
		p.Remedy = sameKey
	case errors.Is(err, syscall.ECONNREFUSED):
		p.Remedy += ", and " + sameKey
	case ctx.Err() == nil && (op == nil || op.Op != "dial"):
		p.Remedy = "compare the addresses and certificates in the configurations of both nodes"
	}
	return p
}

// ledgerView is the part of the daemon that a prober asks.
type ledgerView interface {
	Status(context.Context) (api.Status, error)
}

// prober finds out, before an outage, that an heir which runs could not be asked.
type prober struct {
	heir  string
	ttl   time.Duration
	log   *slog.Logger
	probe func(context.Context) api.Problem
	found atomic.Pointer[api.Problem]
}

func (p *prober) run(ctx context.Context, d ledgerView) {
	failures := 0
	for pause := p.ttl; ctx.Err() == nil; {
		since := time.Now()
		wire.Pause(ctx, nil, pause)
		pause = max(probePause, p.ttl)
		found := p.probe(ctx)
		switch failures++; {
		case found.IsZero() || !p.isNews(ctx, d, since):
			failures = 0
			p.found.Store(nil)
		case failures < failuresToReport:
			pause = p.ttl
		case p.found.Swap(&found) == nil:
			p.log.Warn(found.String())
		}
	}
}

// isNews reports whether the heir has sent a beat since a time, and no other problem names its port.
func (p *prober) isNews(ctx context.Context, d ledgerView, since time.Time) bool {
	s, err := d.Status(ctx)
	beats := slices.ContainsFunc(s.Nodes, func(n api.Machine) bool {
		return n.Name == p.heir && !n.Silent && !n.Fenced && n.BeatAgeMS >= 0 && n.BeatAgeMS < time.Since(since).Milliseconds()
	})
	return err == nil && s.Quorum && beats && !Explained(s, p.heir)
}

// Explained reports whether the status already says why an heir's port doesn't answer.
func Explained(s api.Status, heir string) bool {
	return slices.ContainsFunc(s.Problems, func(p api.Problem) bool {
		return p.Node == heir && (p.Code == problem.FailsafeNotServed || p.Code == problem.VoterUnreachable)
	})
}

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

// Try probes a node's successor once, without a daemon. The failure is zero if the successor
// answers; for the obstacle see [promise.Client.Check]. An error means that the node's certificate
// can't be used.
func Try(
	ctx context.Context, conf config.Config, node, successor string,
) (failure api.Problem, obstacle string, _ error) {
	o, err := options(conf, node, certs.NewStore(startup.Offline(conf, node, app.Paths{})))
	if err != nil {
		return api.Problem{}, "", err
	}
	c := promise.NewClient(o)
	defer c.Close()
	failure = probe(ctx, func(ctx context.Context, successor string) (err error) {
		obstacle, err = c.Check(ctx, successor)
		return err
	}, conf, node, successor)
	return failure, obstacle, nil
}

func probe(ctx context.Context, send func(context.Context, string) error, conf config.Config, node, successor string) api.Problem {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := send(ctx, successor)
	if err == nil {
		return api.Problem{}
	}
	cause := wire.Explain(err)
	p := api.Problem{
		Code: problem.SuccessorUnreachable, Node: successor,
		What:   fmt.Sprintf("%s can't reach %s at %v (%s), so failsafe mode could not keep the VIPs up if the quorum were lost", node, successor, address(conf, successor), cause.What),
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
	successor string
	ttl       time.Duration
	log       *slog.Logger
	probe     func(context.Context) api.Problem
	found     atomic.Pointer[api.Problem]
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
	isRenewing := slices.ContainsFunc(s.Nodes, func(n api.Machine) bool {
		return n.Name == p.successor && !n.Silent && !n.Fenced && n.RenewalAgeMS >= 0 && n.RenewalAgeMS < time.Since(since).Milliseconds()
	})
	return err == nil && s.Quorum && isRenewing && !Explained(s, p.successor)
}

// Explained reports whether the status already says why a successor's port doesn't answer.
func Explained(s api.Status, successor string) bool {
	return slices.ContainsFunc(s.Problems, func(p api.Problem) bool {
		return p.Node == successor && (p.Code == problem.FailsafeNotServed || p.Code == problem.VoterUnreachable)
	})
}

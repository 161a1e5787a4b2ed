package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// Whoever can write the ledger can move VIPs and have members powered off. So a new ledger is made
// only in an etcd that refuses clients without credentials, unless [Options.Insecure] is set.

// ErrOpen says that no ledger was made, because anybody may write to this etcd.
var ErrOpen = errors.New("solevip creates no ledger in an etcd that anybody may write to")

const closeEtcd = `give solevip a user or a client certificate, and make etcd require it ` +
	`(see "Securing etcd" in docs/ledger.md); to accept the risk, set ledger.etcd.insecure: true`

// How often the endpoints are asked again. etcd logs each client that it refuses.
const (
	openCheckEvery   = 10 * time.Second
	closedCheckEvery = 10 * time.Minute
)

// findOpen returns an endpoint that would take a write without a user and a client certificate, or
// "". It returns an error if no endpoint gave a clear answer.
func (l *Ledger) findOpen(ctx context.Context, limit time.Duration) (url string, err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	results := make([]error, len(l.ends.links))
	var wg sync.WaitGroup
	for i, link := range l.ends.links {
		wg.Go(func() {
			anybody := link.with(link.url, credentials{CA: link.inUse().CA})
			defer anybody.close()
			results[i] = rehearseWrite(ctx, anybody, l.prefix)
		})
	}
	wg.Wait()
	err = fmt.Errorf("check whether etcd requires credentials: %v", results[0]) // no refusal of this node
	for i, result := range results {
		switch {
		case result == nil:
			return l.ends.links[i].url, nil
		case wantsCredentials(result):
			err = nil
		}
	}
	return "", err
}

// wantsCredentials reports whether etcd has refused a request for its lack of a user or a
// certificate.
func wantsCredentials(err error) bool {
	return errors.Is(err, rpctypes.ErrUserEmpty) || errors.Is(err, rpctypes.ErrPermissionDenied) || isTLSAlert(err)
}

// mayCreate returns nil if a new ledger may be made in this etcd. It tries until ctx ends.
func (l *Ledger) mayCreate(ctx context.Context) error {
	for n := 0; !l.opt.Insecure; n++ {
		url, err := l.findOpen(ctx, l.timing.attempt<<min(n, 3))
		switch {
		case url != "":
			err = fmt.Errorf("%w: %s takes writes without credentials", ErrOpen, url)
			return problem.Remedied(err, problem.EtcdOpen, closeEtcd)
		case err == nil || !sleep.For(ctx, between(n)):
			return err
		}
	}
	return nil
}

// watchOpen keeps the warning of an open etcd current until ctx ends.
func (l *Ledger) watchOpen(ctx context.Context) {
	for pause := time.Duration(0); !l.opt.Insecure && sleep.For(ctx, pause); {
		pause = cmp.Or(l.opt.surveyEvery, openCheckEvery)
		url, err := l.findOpen(ctx, l.timing.slow)
		var p problem.Problem
		switch {
		case err != nil:
			continue
		case url == "":
			pause = closedCheckEvery
		default:
			p = problem.Problem{
				Code: problem.EtcdOpen, Remedy: closeEtcd,
				What: "etcd takes writes without credentials, so anybody can move VIPs and have members fenced",
			}
		}
		l.mu.Lock()
		if l.open.IsZero() && !p.IsZero() {
			l.log.Warn("etcd needs attention", "what", p.String(), "endpoint", url)
		}
		l.open = p
		l.mu.Unlock()
	}
}

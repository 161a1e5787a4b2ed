package api

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
)

// Reload has the daemon put its file, as it is now, into force, and returns what is in force then: Refused says why it is not the file.
func (c *Client) Reload(ctx context.Context) (Configuration, error) {
	before, err := c.awaitDaemon(ctx)
	if err != nil {
		return Configuration{}, err
	}
	answer, err := reloadRoute.ask(ctx, c, struct{}{})
	refusal, isRefusal := errors.AsType[*Error](err)
	overtaken := isRefusal && refusal.Overtaken || isAbsent(err)
	if err != nil && !errors.Is(err, errEnded) && !overtaken || len(answer.Refused) > 0 {
		return answer, err
	}
	tooLong := fmt.Errorf("%w since the reload began %v ago; see the daemon's log", ErrNoDaemon, reloadTimeout)
	limited, cancel := context.WithTimeoutCause(ctx, reloadTimeout, tooLong)
	defer cancel()
	now, err := c.replaced(limited, before)
	if err == nil && overtaken {
		return c.Reload(ctx)
	}
	now.Warnings = answer.Warnings
	return now, err
}

// isAbsent is also true between the two processes of a reload.
func isAbsent(err error) bool {
	return errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ECONNREFUSED)
}

// awaitDaemon returns what is in force. It waits briefly for a daemon that may be reloading.
func (c *Client) awaitDaemon(ctx context.Context) (Configuration, error) {
	for end := time.Now().Add(reloadAbsence); ; {
		s, err := c.Status(ctx)
		if !isAbsent(err) && !errors.Is(err, errEnded) || time.Now().After(end) || !sleep.For(ctx, reloadPause) {
			return s.Configuration, err
		}
	}
}

// replaced waits until a daemon has taken the place of another one, and returns what is in force then.
func (c *Client) replaced(ctx context.Context, before Configuration) (Configuration, error) {
	for {
		s, err := c.Status(ctx)
		if now := s.Configuration; err == nil && now.InForce && now.Since != before.Since {
			return now, nil
		}
		if !sleep.For(ctx, reloadPause) {
			return before, context.Cause(ctx)
		}
	}
}

const (
	reloadTimeout = 30 * time.Second
	reloadAbsence = 5 * time.Second // a new file that cuts its node off has half a lease
	reloadPause   = 20 * time.Millisecond
)

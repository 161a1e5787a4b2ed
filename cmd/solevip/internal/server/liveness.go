package server

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
)

// hangTimeout returns how long the event loop may hang before systemd restarts the daemon, or 0 for
// no limit. After a failover without a fence, only this node's daemon can demote its server. The
// limit is well beyond the lease, so that a restart never costs a group.
func hangTimeout(conf config.Config, node string) time.Duration {
	const pastLease = 5 * time.Second
	ofUnit := app.WatchdogSec()
	if ofUnit > 0 && conf.Omitted.TTL { // the unit's limit may have been chosen for the short default
		return max(ofUnit, conf.Timing.TTL+min(ofUnit-config.ShortTTL, pastLease))
	}
	if ofUnit == 0 && slices.ContainsFunc(conf.Groups, func(g config.Group) bool { return g.MayHold(node) && g.FailsOverUnfenced() }) {
		return conf.Timing.TTL + pastLease
	}
	return ofUnit
}

// reportLiveness runs systemd's service watchdog until ctx or the event loop ends.
func reportLiveness(ctx context.Context, log *slog.Logger, timeout time.Duration, d *daemon.Daemon) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" || timeout == 0 {
		return
	}
	systemd, err := net.Dial("unixgram", socket) // only once, because file descriptors may run out later
	if err != nil {
		log.Warn("could not ask systemd to restart this daemon if it hangs", "error", err)
		return
	}
	defer systemd.Close()
	log.Info("systemd restarts this daemon if it hangs", "after", timeout)
	feedSystemd(ctx, systemd, timeout, func() bool {
		_, err := d.LedgerInForce(ctx) // the loop answers this from memory
		return err == nil
	})
}

// feedSystemd restarts systemd's timer whenever the loop has answered; see sd_notify(3). The timer
// is off before and after the loop: a start or an exit may wait for a disk, and the process that
// follows a reload may not feed it.
func feedSystemd(ctx context.Context, systemd net.Conn, timeout time.Duration, loopAnswers func() bool) {
	set := func(limit time.Duration) {
		// A write times out only while systemd is busy. It reads its messages before it checks the timer.
		_ = systemd.SetWriteDeadline(time.Now().Add(time.Second))
		_, _ = fmt.Fprintf(systemd, "WATCHDOG=1\nWATCHDOG_USEC=%d", limit.Microseconds())
	}
	defer set(0)
	for tick := time.Tick(min(time.Second, timeout/4)); loopAnswers(); {
		set(timeout)
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
	}
}

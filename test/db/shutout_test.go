//go:build linux

package db_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/lab"
	"github.com/solevip/solevip/test/tier"
)

func TestFormerStandby(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	never := options{third: true, alone: "never", answer: patience}
	playOn(t, 0, onAll, builtIn{}, scenario{name: "75 former standby returns without its daemon", o: never, befall: formerStandbyReturns})
}

// formerStandbyReturns lets a server that is still set up to acknowledge reach the primary, while the
// new standby can't. That one would lack whatever the former acknowledges.
func formerStandbyReturns(b *bed, _, _ string) {
	primary, former, next := b.roles()
	b.signalServer(former, syscall.SIGSTOP)
	b.must(b.SignalDaemon(former, syscall.SIGSTOP))
	b.await(next+" is the standby", func() bool { return b.standing(primary).Partner == next })
	b.heartbeats(primary, 2)
	b.must(b.Cut(lab.Between(primary, next)...))
	time.Sleep(time.Second) // what was acknowledged before the cut arrives
	b.signalServer(former, syscall.SIGCONT)
	b.still(4*time.Second, "by the former standby, with the new one cut off")
	b.must(b.Heal())
	b.must(b.SignalDaemon(former, syscall.SIGCONT))
	b.roles()
}

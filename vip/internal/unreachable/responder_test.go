package unreachable

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/nstest"
)

func TestClientsFailAtOnceUntilTheContextEnds(t *testing.T) {
	nstest.Enter(t)
	// This rule stands in for the guard. Without it the kernel would refuse the clients itself.
	nstest.Run(t, `nft 'table inet fw { chain in { type filter hook input priority 0; meta l4proto tcp drop; }; }'
		ip addr add 10.99.0.3/24 dev wire`)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var running sync.WaitGroup
	nstest.Check(t, Start(ctx, &running, []netip.Addr{netip.MustParseAddr("10.99.0.1"), netip.MustParseAddr("fd99::1")}, 5432))
	for _, to := range []string{"10.99.0.1:5432", "[fd99::1]:5432"} {
		if _, err := net.DialTimeout("tcp", to, time.Minute); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("%s: %v", to, err)
		}
	}
	silent := func(to string) {
		t.Helper()
		if _, err := net.DialTimeout("tcp", to, 100*time.Millisecond); !os.IsTimeout(err) {
			t.Errorf("%s: %v, want no reply", to, err)
		}
	}
	silent("10.99.0.3:5432")
	silent("10.99.0.1:5433")
	cancel()
	running.Wait()
	silent("10.99.0.1:5432")
}

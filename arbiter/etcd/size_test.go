package etcd

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/arbitertest"
	"github.com/solevip/solevip/test/kit/tier"
)

// withThousands is a ledger in which a holds 5,000 groups with long names.
func withThousands(t *testing.T, e *members) *Ledger {
	l := newCluster(t, e, time.Minute, "a")["a"]
	must(t, l, arbiter.Register{Boot: arbitertest.Boot("a")})
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	for cmds := range slices.Chunk(takes("a", 0, 5000), 1000) {
		for i, c := range cmds {
			take := c.(arbiter.Take)
			take.Group += strings.Repeat("x", 50)
			cmds[i] = take
		}
		if out := l.propose(ctx, cmds...); out.err != nil || out.refusals[0] != nil {
			t.Fatal(out.err, out.refusals)
		}
	}
	return l
}

// askSize is sizeWarning without its pause, and apart from the ledger's own tries.
func askSize(ctx context.Context, l *Ledger) requestLimit {
	twin := Ledger{prefix: l.prefix, timing: timing{slow: patience}, ends: l.ends, exact: l.lastExact()}
	twin.sizeWarning(ctx)
	return twin.requests
}

func TestALedgerThatOutgrowsEtcdsRequestsWarns(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	e := startEtcd(t, debianEtcd(t))
	l := withThousands(t, e)
	e.until("a warning", func(ctx context.Context) bool {
		return strings.Contains(askSize(ctx, l).warning.String(), "--max-request-bytes=")
	})
}

func TestOneCommandChangesThousandsOfGroups(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	changeThousands(t, debianEtcd(t))
}

func TestOneCommandChangesThousandsOfGroupsOnCurrentEtcd(t *testing.T) {
	tier.Long(t)
	changeThousands(t, currentEtcd(t))
}

func changeThousands(t *testing.T, binary string) {
	e := startEtcdAt(t, "http", nil, binary, "--max-request-bytes=8000000")
	l := withThousands(t, e)
	e.until("a large request accepted", func(ctx context.Context) bool { return askSize(ctx, l).accepted > 2<<20 })
	was, is := arbitertest.Boot("a"), arbitertest.Boot("a")
	is.Kernel = "rebooted"
	r := must(t, l, arbiter.Register{Boot: is, Seen: l.known().record.Nodes["a"].Renewals})
	if len(r.Groups) != 5000 || r.Involves(was) {
		t.Errorf("the former boot holds %d of %d groups", len(r.HeldBy(was)), len(r.Groups))
	}
}

package remote_test

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/remote"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/test/kit/arbitertest"
)

func imports(t *testing.T, l *remote.Ledger, export arbiter.Record) (arbiter.Record, error) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	return l.Import(ctx, arbiter.Imported(export, "import"))
}

// A certificate names one cluster, and an import reaches no other. It may go by way of a follower.
func TestAnImportOfThousandsOfGroupsStaysInItsCluster(t *testing.T) {
	virtual(t, shortTTL, func(t *testing.T, q *quorum) {
		q.cut(host("shop", "a"), q.leader())
		if r, err := imports(t, q.guest("shop", "a"), arbitertest.Export("s", 4000)); err != nil || len(r.Groups) != 4000 {
			t.Fatalf("%d groups: %v", len(r.Groups), err)
		}
		own, err := q.nodes[q.leader()].Read(t.Context())
		if other := read(t, q.guest("mail", "a")); err != nil || !other.Empty() || !own.Empty() {
			t.Errorf("another cluster has %d groups, and the arbiters have %d: %v", len(other.Groups), len(own.Groups), err)
		}
	})
}

func TestAnImportThatIsTooLargeIsNotSent(t *testing.T) {
	virtual(t, shortTTL, func(t *testing.T, q *quorum) {
		var noise strings.Builder
		for noise.Len() < 2*wire.MaxRequest {
			noise.WriteString(rand.Text())
		}
		l := q.guest("shop", "a")
		for want, history := range map[string]string{"when compressed": noise.String(), "larger than 6 MiB": strings.Repeat("a", arbiter.MaxImport)} {
			export := arbitertest.Export("s", 1)
			export.History = arbiter.History(history)
			if _, err := imports(t, l, export); !errors.Is(err, arbiter.ErrNotProposed) || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
	})
}

// An arbiter of a former release would stop at a command that it can't read.
func TestAnImportWaitsUntilAllArbitersAreUpgraded(t *testing.T) {
	for version := 2; version < arbiter.Version; version++ {
		synctest.Test(t, func(t *testing.T) {
			q := startQuorum(t, shortTTL, version)
			_, err := imports(t, q.guest("shop", "a"), arbitertest.Export("s", 1))
			if !errors.Is(err, arbiter.ErrNotProposed) || !strings.Contains(err.Error(), "upgrade all arbiters") {
				t.Errorf("arbiters of version %d: %v", version, err)
			}
		})
	}
}

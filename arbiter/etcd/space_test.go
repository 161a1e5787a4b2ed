package etcd

import (
	"context"
	"errors"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/arbitertest"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestSpaceWarning(t *testing.T) {
	for _, row := range []struct {
		name                             string
		file, used, reported, configured int64 // MiB
		want                             string
	}{
		{"room enough", 1400, 1400, 0, 0, ""},
		{"never compacted", 1500, 1500, 0, 0, "over 70% of its quota of 2048 MiB (assumed"},
		{"compacted in time", 1500, 10, 0, 0, ""},
		{"compacted late", 2000, 10, 0, 0, "etcdctl defrag"},
		{"a larger quota in the file", 3000, 3000, 0, 8192, ""},
		{"the server knows best", 85, 85, 100, 8192, "over 80% of its quota of 100 MiB, and"},
		{"no quota", 9000, 9000, -1, 0, ""},
	} {
		o := Options{Quota: row.configured << 20}
		got := o.spaceWarning(&clientv3.StatusResponse{DbSize: row.file << 20, DbSizeInUse: row.used << 20, DbSizeQuota: row.reported << 20}).String()
		if !strings.Contains(got, row.want) || row.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", row.name, got, row.want)
		}
	}
}

func TestAnEtcdThatFillsUp(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	// Large entries pass through this process. On a busy machine, they outlast a short election timeout.
	e := startEtcdAt(t, "http", nil, debianEtcd(t), "--quota-backend-bytes", "8388608",
		"--heartbeat-interval", "500", "--election-timeout", "5000")
	c := e.client()
	open := func(node string, dedicated bool) *Ledger {
		o := testOptions(t, e, longTTL, "filling", node)
		o.Quota, o.Dedicated, o.keep = 8<<20, dedicated, 5
		return opened(t, o)
	}
	a := open("a", false)
	warned := func(context.Context) bool {
		return strings.Contains(strings.Join(a.Status().Warnings, "\n"), "of its quota of 8 MiB")
	}
	write := func(ctx context.Context) error {
		_, err := c.Put(ctx, "history", strings.Repeat("x", 100<<10))
		return err
	}
	must(t, a, arbiter.Register{Boot: arbitertest.Boot("a")})

	e.until("full", func(ctx context.Context) bool { return errors.Is(write(ctx), rpctypes.ErrNoSpace) })
	e.until("a warning", warned)
	e.until("reported as full", func(context.Context) bool {
		s := a.Status()
		full := strings.Contains(s.Problem, "etcd is full")
		if full && s.Quorum {
			t.Error("a quorum is reported, though nothing can be written")
		}
		return full
	})
	oldest := func(ctx context.Context) error {
		_, err := c.Get(ctx, "history", clientv3.WithRev(2))
		return err
	}
	e.until("seen that a shared etcd keeps its history", func(ctx context.Context) bool { return oldest(ctx) == nil })

	open("b", true)
	e.until("compacted", func(ctx context.Context) bool { return errors.Is(oldest(ctx), rpctypes.ErrCompacted) })
	for _, url := range c.Endpoints() {
		e.until("defragmented", func(context.Context) bool {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			_, _ = c.Defragment(ctx, url) // the size shows whether it worked
			s, err := c.Status(ctx, url)
			return err == nil && s.DbSize < 4<<20
		})
	}
	e.until("disarmed", func(ctx context.Context) bool {
		_, err := c.AlarmDisarm(ctx, &clientv3.AlarmMember{})
		return err == nil
	})
	must(t, a, arbiter.Renew{Boot: arbitertest.Boot("a")})
	e.until("well again", func(ctx context.Context) bool { return a.Status().Quorum && !warned(ctx) })
}

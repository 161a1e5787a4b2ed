package etcd

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestANodeThatJustConnectedTakesNothingWhileAMemberIsMissing(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	e := startEtcd(t, debianEtcd(t))
	m := e.members[(slices.Index(e.members, e.leader())+1)%3]
	e.kill(m)
	l := opened(t, testOptions(t, e, time.Hour, "started", "a"))
	self := arbiter.Boot{Node: "a", Kernel: "k", Incarnation: "i"}
	r := must(t, l, arbiter.Register{Boot: self})
	l.mu.Lock()
	l.met = time.Time{}
	l.mu.Unlock()
	take := arbiter.Take{Group: "g", Boot: self, Protection: arbiter.ProtectFence, Seen: arbiter.See(r, "g")}
	if _, err := try(l, take, 2*l.timing.attempt); !errors.Is(err, arbiter.ErrNotProposed) {
		t.Fatalf("a take without %s: %v", m.name, err)
	}
	must(t, l, arbiter.Renew{Boot: self})

	o := testOptions(t, e, time.Hour, "started", "b")
	o.Endpoints = slices.Delete(slices.Clone(o.Endpoints), slices.Index(e.members, m), slices.Index(e.members, m)+1)
	partial := opened(t, o)
	must(t, partial, arbiter.Register{Boot: arbiter.Boot{Node: "b", Kernel: "k", Incarnation: "i"}})
	if partial.startWait(t.Context()) == 0 {
		t.Errorf("a node whose endpoints lack %s does not wait for it", m.name)
	}

	e.start(m)
	e.until("the end of the wait", func(ctx context.Context) bool { return l.startWait(ctx) == 0 })
	must(t, l, take)
}

package etcd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/arbitertest"
	"github.com/solevip/solevip/test/kit/tier"
)

// someBatch has commands of one node, which may build on each other.
func someBatch(cs *arbitertest.Commands, r arbiter.Record) (cmds []arbiter.Command) {
	for range 40 {
		c := cs.Next(r)
		if _, size := batched(r, c); size > 0 && (cmds == nil || c.Actor() == cmds[0].Actor()) {
			cmds = append(cmds, c)
			r, _ = arbiter.Apply(r, c)
		}
	}
	return cmds
}

func TestABatchDependsOnNothingButItsNeeds(t *testing.T) {
	t.Parallel()
	outcome := func(v *view, cmds []arbiter.Command) (d difference, codes []arbiter.Code) {
		next, refusals := applyAll(v.record, cmds)
		for _, err := range refusals {
			codes = append(codes, arbiter.RefusedAs(err))
		}
		return v.difference(next, "op"), codes
	}
	stayed := 0
	for seed := range uint64(40) {
		cs, s := arbitertest.NewCommands(seed), &store{keys: map[string]*mvccpb.KeyValue{}}
		s.write(difference{puts: map[string]string{metaKey: encode(meta{Schema: schema, ID: "id"})}})
		for range 200 {
			base := s.view(t)
			between, err := arbiter.Apply(base.record, cs.Next(base.record))
			if err != nil {
				continue
			}
			s.write(base.difference(between, "other"))
			cmds, now := someBatch(cs, base.record), s.view(t)
			if !needsOfAll(base.record, cmds).holds(base, now) {
				continue
			}
			want, wantCodes := outcome(base, cmds)
			got, codes := outcome(now, cmds)
			if d := cmp.Diff(want, got, cmp.AllowUnexported(difference{})) + cmp.Diff(wantCodes, codes); d != "" {
				t.Fatalf("seed %d: the conditions of %v hold, and the outcome is another:\n%s", seed, cmds, d)
			}
			if len(cmds) > 1 && len(got.puts) > 0 {
				stayed++
			}
		}
	}
	if stayed < 100 {
		t.Errorf("only %d batches were carried out with something else in between", stayed)
	}
}

// A take of a new address must see every group, wherever it stands in its batch. Otherwise two nodes
// could take one address under two names.
func TestEachCommandOfABatchKeepsItsNeeds(t *testing.T) {
	a, b := arbitertest.Boot("a"), arbitertest.Boot("b")
	take := func(group string, by arbiter.Boot, address string) arbiter.Command {
		return arbiter.Take{Group: group, Boot: by, Protection: arbiter.ProtectFence, Addresses: address}
	}
	s := &store{keys: map[string]*mvccpb.KeyValue{}}
	s.write(difference{puts: map[string]string{metaKey: encode(meta{Schema: schema, ID: "id"})}})
	s.beginDatabase(t, taken)
	base := s.view(t)
	other, code := outcomeOf(base, take("shop", b, "192.0.2.10"))
	s.write(other)
	now, mine, release := s.view(t), take("web", a, "192.0.2.10"), arbiter.Release{Group: "mysql", Boot: a, Epoch: 1}
	if _, refused := outcomeOf(now, mine); code != "" || refused == "" {
		t.Fatalf("the first take of the address: %q, the second: %q", code, refused)
	}
	for _, cmds := range [][]arbiter.Command{{mine, release}, {release, mine}} {
		if needsOfAll(base.record, cmds).holds(base, now) {
			t.Errorf("the conditions of %v hold, though another group has the address by now", cmds)
		}
	}
	if !needsOfAll(base.record, []arbiter.Command{arbiter.Intent{Group: "mysql", Boot: a}, release}).fences {
		t.Error("an intent that is not the last of its batch doesn't depend on the fences")
	}
}

func TestOnlyACommandThatNeverLeftIsNotProposed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sizes []int
		b := newBatcher(func(ctx context.Context, cmds ...arbiter.Command) outcome {
			sizes = append(sizes, len(cmds))
			<-ctx.Done()
			return outcome{err: errors.New("etcd is silent")}
		}, func() time.Duration { return 0 }, 0)
		var got [4]error
		for i, seconds := range []time.Duration{2, 1, 3, 4} {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), seconds*time.Second)
				defer cancel()
				got[i] = b.do(ctx, groupCommand{command: arbiter.Release{}, size: groupBytes}).err
			}()
			synctest.Wait()
		}
		synctest.Sleep(time.Minute)
		for i, err := range got {
			if err == nil || errors.Is(err, arbiter.ErrNotProposed) != (i == 1) {
				t.Errorf("command %d: %v", i, err)
			}
		}
		if fmt.Sprint(sizes, got[3]) != "[1 2] etcd is silent" {
			t.Errorf("batches of %v, and the last caller gets: %v", sizes, got[3])
		}
	})
}

func TestALargeBatchNeedsItsGroupsAndItsNodes(t *testing.T) {
	r, cmds := arbiter.Record{Groups: map[string]arbiter.Group{"7": {Holder: arbitertest.Boot("b")}}}, []arbiter.Command{}
	for i := range 100 {
		cmds = append(cmds, arbiter.Take{Group: fmt.Sprint(i), Boot: arbitertest.Boot("a")})
	}
	if n := needsOfAll(r, cmds); !n.ranges() || fmt.Sprint(n.keys, n.spans) != "[meta node/a node/b] [{0 99}]" {
		t.Errorf("it needs %+v", n)
	}
}

func TestBatchesGrowWhereTheyAreQuick(t *testing.T) {
	for perCommand, want := range map[time.Duration]string{
		100 * time.Microsecond: "[g0000 g0512 g2260]",
		time.Millisecond:       "[g0000 g0512 g1512 g2512 g3512]",
		time.Second:            "[g0000 g0512 g1024 g1536 g2048 g2560 g3072 g3584]",
	} {
		synctest.Test(t, func(t *testing.T) {
			var firsts []string
			b := newBatcher(func(_ context.Context, cmds ...arbiter.Command) outcome {
				firsts = append(firsts, cmds[0].(arbiter.Take).Group)
				time.Sleep(perCommand * time.Duration(len(cmds)))
				return outcome{refusals: make([]error, len(cmds))}
			}, func() time.Duration { return time.Millisecond }, time.Second)
			var wg sync.WaitGroup
			for _, c := range takes("a", 0, 4000) {
				group, size := batched(arbiter.Record{}, c)
				wg.Go(func() { b.do(t.Context(), groupCommand{command: c, group: group, size: size}) })
			}
			if wg.Wait(); fmt.Sprint(firsts) != want {
				t.Errorf("at %v a command, the transactions begin with %v", perCommand, firsts)
			}
		})
	}
}

func TestABatchThatIsTooLargeGoesInParts(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	e := startEtcdAt(t, "http", nil, debianEtcd(t), "--max-request-bytes=100000")
	l := newCluster(t, e, longTTL, "a")["a"]
	must(t, l, arbiter.Register{Boot: arbitertest.Boot("a")})
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	cmds := takes("a", 0, 3500) // beyond gRPC's limit, too
	l.batcher.commit(ctx, cmds)
	for tries := 1; len(l.known().record.Groups) < len(cmds); tries++ { // a part may have met a busy machine
		if out := l.batcher.commit(ctx, cmds); tries == 10 {
			t.Fatalf("%d groups are taken: %v", len(l.known().record.Groups), out[0].err)
		}
	}
}

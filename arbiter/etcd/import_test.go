package etcd

import (
	"context"
	"errors"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/arbitertest"
)

// importsOnEtcd is what only a real etcd shows of an import.
func importsOnEtcd(t *testing.T, e *members) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	ls := newCluster(t, e, slowTTL, "a", "d")
	l := ls["a"]
	large := arbiter.Imported(arbitertest.Export("s", 8000), "large")
	_, err := l.Import(ctx, large)
	// On a busy machine an attempt can time out before etcd refuses it, which leaves the outcome unknown.
	for err != nil && strings.Contains(err.Error(), context.DeadlineExceeded.Error()) && ctx.Err() == nil {
		_, err = l.Import(ctx, large)
	}
	if !errors.Is(err, arbiter.ErrNotProposed) || !strings.Contains(err.Error(), "--max-request-bytes") {
		t.Errorf("an import beyond etcd's limit: %v", err)
	}
	base, err := l.read(ctx)
	if err != nil || !base.record.Empty() {
		t.Fatalf("after a refused import: %d groups, %v", len(base.record.Groups), err)
	}

	// A node registers between an import's read and its transaction.
	cmd := arbiter.Import{Node: "a", Record: arbiter.Imported(arbitertest.Export("s", 1), "late")}
	next, _ := arbiter.Apply(base.record, cmd)
	late := transaction{base: base, needs: needsOf(base.record, cmd), difference: base.difference(next, "op"), op: "op"}
	must(t, ls["d"], arbiter.Register{Boot: arbitertest.Boot("d")})
	if got, err := l.sendOnce(ctx, &late, base.rev); err != nil || got.Succeeded {
		t.Errorf("an import that missed a registration was carried out, or failed: %v", err)
	}

	if r, err := l.Import(ctx, arbiter.Imported(arbitertest.Export("s", 2000), "fits")); err != nil || len(r.Groups) != 2000 || !r.Expects("d") {
		t.Errorf("%d of 2000 groups were imported, and d must register again: %v", len(r.Groups), err)
	}
}

// A seal and whatever it would be refused for exclude each other, in either order.
func TestASealMeetsEveryChange(t *testing.T) {
	seal := arbiter.Seal{Node: "c", ID: "s", Operator: "ops"}
	for _, other := range []arbiter.Command{
		arbiter.OutOfService{Node: "b", Target: "a", On: true, Operator: "ops"},
		arbiter.Order{Boot: arbitertest.Boot("b"), Target: arbitertest.Boot("a"), Force: true, Operator: "ops", Reason: "smoke"},
		arbiter.AddStandby{
			Group: "mysql", Boot: arbitertest.Boot("a"), Epoch: 1, Standby: "b", RunID: "life-1", Seen: 2,
		},
		arbiter.Take{Group: "nfs", Boot: arbitertest.Boot("b"), Protection: arbiter.ProtectFence, Addresses: "address-of-nfs"},
	} {
		for _, order := range [][2]arbiter.Command{{seal, other}, {other, seal}} {
			s := &store{keys: map[string]*mvccpb.KeyValue{}}
			s.write(difference{puts: map[string]string{metaKey: encode(meta{Schema: schema, ID: "id"})}})
			s.beginDatabase(t, writable)
			base := s.view(t)
			d, code := outcomeOf(base, order[0])
			if s.write(d); code != "" || needsOf(base.record, order[1]).holds(base, s.view(t)) {
				t.Errorf("%v came to %q, and the conditions of %v must not hold after it", order[0], code, order[1])
			}
		}
	}
}

// An etcd that is restored from a backup forgets a seal, and the ledger that followed runs on.
func TestAConfirmationKeepsTheSeal(t *testing.T) {
	first, second := arbiter.Origin{ID: "first"}, arbiter.Origin{ID: "second"}
	seal := arbiter.Seal{Node: "a", ID: "s", Operator: "ops"}
	for _, row := range []struct {
		name            string
		past, now, want arbiter.Record
	}{
		{"the node remembers it", arbiter.Record{Seal: seal}, arbiter.Record{}, arbiter.Record{Seal: seal}},
		{"etcd has it", arbiter.Record{Origin: first}, arbiter.Record{Origin: first, Seal: seal}, arbiter.Record{Origin: first, Seal: seal}},
		{"the node remembers nothing", arbiter.Record{}, arbiter.Record{Origin: first}, arbiter.Record{Origin: first}},
		{"a later import ended it", arbiter.Record{Origin: second}, arbiter.Record{Origin: first, Seal: seal}, arbiter.Record{Origin: second}},
	} {
		var m meta
		text := confirmed(&view{record: row.past}, &view{record: row.now}, meta{Op: "x"}).puts[metaKey]
		if err := decode([]byte(text), &m); err != nil || m.Origin != row.want.Origin || m.Seal != row.want.Seal {
			t.Errorf("%s: %s, %v", row.name, text, err)
		}
	}
}

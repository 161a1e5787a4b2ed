package transfer

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/solevip/solevip/database/verify"
)

func verifying(compare func(context.Context, verify.Request, Progress) (verify.Result, error)) func(*Options) {
	return func(o *Options) {
		o.Verify = func(ctx context.Context, group, node string, r verify.Request, p Progress) (verify.Result, error) {
			if group != "or/ders" {
				return verify.Result{}, fmt.Errorf("%s is not a member of group %s", node, group)
			}
			return compare(ctx, r, p)
		}
	}
}

func TestProgressArrivesBeforeTheResult(t *testing.T) {
	half, seen := verify.Progress{Objects: 1, TotalObjects: 2}, make(chan struct{})
	want := verify.Result{Objects: 2, Differences: []verify.Difference{{
		Name: verify.Name{Kind: verify.KindTable, Name: "shop.*"}, Ranges: []verify.Range{{Key: "id", First: "1"}},
	}}}
	asks, _ := pair(t, nil, verifying(func(_ context.Context, r verify.Request, p Progress) (verify.Result, error) {
		p(half)
		<-seen
		if !reflect.DeepEqual(r.Tables, []string{"shop.*"}) {
			return verify.Result{}, fmt.Errorf("asked for %q", r.Tables)
		}
		return want, nil
	}))
	see := sync.OnceFunc(func() { close(seen) })
	got, err := asks.Verify(t.Context(), "db1", "or/ders", verify.Request{Tables: []string{"shop.*"}},
		func(p verify.Progress) {
			if p == half {
				see()
			}
		})
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestAComparisonThatIsRefusedHasNoResult(t *testing.T) {
	failing := verifying(func(context.Context, verify.Request, Progress) (verify.Result, error) {
		return verify.Result{}, errors.New("the server is down")
	})
	asks, outsider := pair(t, nil, failing)
	old, _ := pair(t, nil)
	for want, row := range map[string]struct {
		from  *Service
		group string
	}{
		"the server is down":                   {asks, "or/ders"},
		"db2 is not a member of group billing": {asks, "billing"},
		"certificate":                          {outsider, "or/ders"},
		"solevip on that node is too old":      {old, "or/ders"},
	} {
		_, err := row.from.Verify(t.Context(), "db1", row.group, verify.Request{}, func(verify.Progress) {})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestLeavingEndsTheComparisonOnTheReplica(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	asks, _ := pair(t, nil, verifying(func(ctx context.Context, _ verify.Request, _ Progress) (verify.Result, error) {
		<-ctx.Done()
		close(ended)
		return verify.Result{}, ctx.Err()
	}))
	_, err := asks.Verify(ctx, "db1", "or/ders", verify.Request{}, func(verify.Progress) { cancel() })
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	<-ended
}

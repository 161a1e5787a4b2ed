package proposal

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/arbiter"
)

// Commands that arrive during a commit share the next entry, and each caller gets its own outcome.
func TestCommandsThatComeTogetherShareAnEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var wg sync.WaitGroup
		var entries []int
		q := NewBatcher(func(_ context.Context, items []Item) ([]Outcome, error) {
			entries = append(entries, len(items))
			time.Sleep(10 * time.Millisecond)
			out := make([]Outcome, len(items))
			for i, it := range items {
				out[i].Err = fmt.Errorf("%s", it.Command)
			}
			return out, nil
		}, wg.Go)
		ask := func(i int) {
			wg.Go(func() {
				began := time.Now()
				out, err := q.Do(t.Context(), Item{Command: fmt.Appendf(nil, "%*d", MaxEntryBytes/256, i)})
				if err != nil || strings.TrimSpace(out.Err.Error()) != fmt.Sprint(i) {
					t.Errorf("%d: %v, %v", i, out.Err, err)
				}
				if took := time.Since(began); i == 0 && took != 10*time.Millisecond {
					t.Errorf("alone it took %v", took)
				}
			})
		}
		ask(0)
		synctest.Wait()
		for i := range 300 {
			ask(i + 1)
		}
		wg.Wait()
		if want := []int{1, 256, 300 - 256}; fmt.Sprint(entries) != fmt.Sprint(want) {
			t.Errorf("entries of %v commands, want %v", entries, want)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := q.Do(ctx, Item{}); err == nil {
			t.Error("a caller that gave up got an outcome")
		}
		wg.Wait()
	})
}

func TestRenewalsThatComeTogetherAreOneEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var sizes []int
		var wg sync.WaitGroup
		b := NewRenewalBatcher(func(ctx context.Context, items []Item) ([]Outcome, error) {
			mu.Lock()
			defer mu.Unlock()
			sizes = append(sizes, len(items))
			out := make([]Outcome, len(items))
			for i, it := range items {
				out[i].Refusal = &arbiter.Refusal{Detail: it.Tenant}
			}
			return out, nil
		}, wg.Go)
		tick := func(n int) {
			for i := range n {
				wg.Go(func() {
					out, err := b.Do(t.Context(), Item{Tenant: fmt.Sprint(i)})
					if err != nil || out.Refusal.Detail != fmt.Sprint(i) {
						t.Errorf("%d got the outcome of %v, %v", i, out.Refusal, err)
					}
				})
			}
			wg.Wait()
		}
		tick(200)
		tick(maxRenewals + 1)
		tick(1)
		if d := cmp.Diff([]int{200, maxRenewals, 1, 1}, sizes); d != "" {
			t.Errorf("sizes of the entries (-want +got):\n%s", d)
		}
	})
}

func TestABatchLastsUntilItsLastCallerGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var wg sync.WaitGroup
		lost := errors.New("lost")
		b := NewRenewalBatcher(func(ctx context.Context, _ []Item) ([]Outcome, error) {
			<-ctx.Done() // the last of them gives up
			return nil, lost
		}, wg.Go)
		begun := time.Now()
		for i := range 2 {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i+1)*time.Second)
				defer cancel()
				if _, err := b.Do(ctx, Item{}); err == nil {
					t.Error("no error")
				}
			})
		}
		wg.Wait()
		if took := time.Since(begun); took != 2*time.Second {
			t.Errorf("took %v", took)
		}
	})
}

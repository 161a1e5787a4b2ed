package batch

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// caller sends a command at a second, and gives up at another one unless that is 0.
type caller struct {
	command     string
	at, givesUp time.Duration
	want        string // its result or error, and when it gets that
}

type options = Options[string, string]

// In each row a batch has room for four letters. A write takes 10 s, and returns them in upper
// case.
func TestBatcher(t *testing.T) {
	for name, row := range map[string]struct {
		opt     options
		callers []caller
		writes  string
	}{
		"a lone command waits for nothing": {
			options{},
			[]caller{{"a", 0, 0, "A 10s"}, {"b", 30, 0, "B 40s"}},
			"[a] 0s, [b] 30s",
		},
		"commands that arrive during a write share the next, and none overtakes": {
			options{},
			[]caller{{"a", 0, 0, "A 10s"}, {"cc", 1, 0, "CC 20s"}, {"b", 2, 0, "B 20s"}, {"dd", 3, 0, "DD 30s"}, {"e", 4, 0, "E 30s"}},
			"[a] 0s, [cc b] 10s, [dd e] 20s",
		},
		"a command beyond the limit goes alone": {
			options{},
			[]caller{{"a", 0, 0, "A 10s"}, {"large", 1, 0, "LARGE 20s"}, {"b", 2, 0, "B 30s"}},
			"[a] 0s, [large] 10s, [b] 20s",
		},
		"a window counts from its first command, and waits for no write": {
			options{Window: 3 * time.Second},
			[]caller{{"a", 0, 0, "A 13s"}, {"b", 2, 0, "B 13s"}, {"c", 4, 0, "C 17s"}},
			"[a b] 3s, [c] 7s",
		},
		"a full batch ends its window": {
			options{Window: 3 * time.Second},
			[]caller{{"aa", 0, 0, "AA 11s"}, {"bb", 1, 0, "BB 11s"}, {"c", 2, 0, "C 15s"}},
			"[aa bb] 1s, [c] 5s",
		},
		"only an idle batcher prepares": {
			options{Prepare: func() { time.Sleep(2 * time.Second) }},
			[]caller{{"a", 0, 0, "A 12s"}, {"b", 1, 0, "B 12s"}, {"c", 3, 0, "C 22s"}, {"d", 30, 0, "D 42s"}},
			"[a b] 2s, [c] 12s, [d] 32s",
		},
		"sorting starves no older command": {
			options{Compare: strings.Compare},
			[]caller{{"m", 0, 0, "M 10s"}, {"zzz", 1, 0, "ZZZ 30s"}, {"yyy", 2, 0, "YYY 20s"}, {"a", 11, 0, "A 30s"}},
			"[m] 0s, [yyy] 10s, [zzz a] 20s",
		},
		"an abandoned command is still written": {
			options{},
			[]caller{{"a", 0, 0, "A 10s"}, {"b", 1, 5, "gave up 5s"}, {"c", 2, 25, "C 20s"}, {"d", 3, 15, "gave up 15s"}},
			"[a] 0s, [b c d] 10s",
		},
		"the timeout ends a write, and all its callers get the error": {
			options{Timeout: 15 * time.Second},
			[]caller{{"a", 0, 0, "A 10s"}, {"b", 1, 0, "write failed 17s"}, {"c", 2, 0, "write failed 17s"}},
			"[a] 0s, [b c] 10s",
		},
		"a withdrawn command is never written": {
			options{Withdraw: true},
			[]caller{{"a", 0, 0, "A 10s"}, {"bbbb", 1, 5, "not written: gave up 5s"}, {"c", 2, 0, "C 20s"}, {"d", 11, 12, "not written: gave up 12s"}},
			"[a] 0s, [c] 10s",
		},
		"a command in flight is not withdrawn, and the last caller cancels the write": {
			options{Withdraw: true},
			[]caller{{"a", 0, 0, "A 10s"}, {"b", 1, 12, "gave up 12s"}, {"c", 2, 14, "write failed 14s"}, {"d", 11, 0, "D 24s"}},
			"[a] 0s, [b c] 10s, [d] 14s",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := play(t, row.opt, row.callers); got != row.writes {
					t.Errorf("writes: %s, want %s", got, row.writes)
				}
			})
		})
	}
}

// play checks what each caller gets, and returns the batches with the times at which they began.
func play(t *testing.T, opt options, callers []caller) string {
	var wg sync.WaitGroup
	var mu sync.Mutex
	var writes []string
	begun := time.Now()
	if opt.Timeout == 0 && !opt.Withdraw {
		opt.Timeout = time.Hour
	}
	opt.Start = wg.Go
	opt.Size = func(c string) int { return len(c) }
	opt.Fits = func(used, size int) bool { return used+size <= 4 }
	opt.Write = func(ctx context.Context, commands []string) ([]string, error) {
		mu.Lock()
		writes = append(writes, fmt.Sprint(commands, time.Since(begun)))
		mu.Unlock()
		select {
		case <-time.After(10 * time.Second):
			return strings.Fields(strings.ToUpper(strings.Join(commands, " "))), nil
		case <-ctx.Done():
			return nil, errors.New("write failed")
		}
	}
	b := New(opt)
	for _, c := range callers {
		wg.Go(func() {
			ctx := t.Context()
			if c.givesUp > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeoutCause(ctx, c.givesUp*time.Second, errors.New("gave up"))
				defer cancel()
			}
			time.Sleep(c.at * time.Second)
			got, err := b.Do(ctx, c.command)
			if err != nil {
				got = err.Error()
			}
			if got += " " + time.Since(begun).String(); got != c.want {
				t.Errorf("%s: %s, want %s", c.command, got, c.want)
			}
		})
	}
	wg.Wait()
	return strings.Join(writes, ", ")
}

// Callers give up at the very instants at which batches are cut.
func TestACommandIsEitherWithdrawnOrWrittenOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var wg sync.WaitGroup
		var fates [1000]int
		b := New(Options[int, int]{
			Start: wg.Go, Withdraw: true,
			Size: func(int) int { return 1 }, Fits: func(used, _ int) bool { return used < 50 },
			Write: func(_ context.Context, commands []int) ([]int, error) {
				for _, c := range commands {
					fates[c]++
				}
				time.Sleep(time.Second)
				return commands, nil
			},
		})
		for c := range fates {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(c%10)*time.Second)
				defer cancel()
				if _, err := b.Do(ctx, c); errors.As(err, new(*WithdrawnError)) {
					fates[c]++
				}
			})
		}
		wg.Wait()
		for c, count := range fates {
			if count != 1 {
				t.Errorf("command %d was withdrawn or written %d times", c, count)
			}
		}
	})
}

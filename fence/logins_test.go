package fence_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/bmc/lockout"
)

var errPassword = problem.Mark(problem.FenceLoginRefused, errors.New("wrong password"))

// guarded is a device that answers with the errors in its queue, and then with err.
type guarded struct {
	account *lockout.Account
	queue   []error
	err     error
	off     bool
	calls   int
}

func (*guarded) Name() string { return "bmc" }

// Identity needs no login, like an agent's.
func (*guarded) Identity(context.Context) (string, error) { return "bmc", nil }

func (g *guarded) login() (err error) {
	if g.calls, err = g.calls+1, g.err; len(g.queue) > 0 {
		err, g.queue = g.queue[0], g.queue[1:]
	}
	if err == errPassword || g.account.Locked() {
		g.account.Fail()
		return errPassword
	}
	return err
}

func (g *guarded) Status(context.Context, fence.Shot) (fence.PowerState, error) {
	return map[bool]fence.PowerState{false: fence.PowerOn, true: fence.PowerOff}[g.off], g.login()
}

func (g *guarded) Off(context.Context, fence.Shot) error { return g.set(true) }
func (g *guarded) On(context.Context, fence.Shot) error  { return g.set(false) }

func (g *guarded) set(off bool) error {
	err := g.login()
	if err == nil {
		g.off = off
	}
	return err
}

var (
	discard  = slog.New(slog.DiscardHandler)
	takeover = fence.Shot{Target: "db1"}.WithFailover("db1/a", nil)
)

// minutesOfCalls repeats an action every 10 s, and returns the minutes in which the device was called.
func minutesOfCalls(g *guarded, length time.Duration, action func()) (minutes []int) {
	for began := time.Now(); time.Since(began) < length; time.Sleep(10 * time.Second) {
		before := g.calls
		action()
		minutes = append(minutes, slices.Repeat([]int{int(time.Since(began).Minutes())}, g.calls-before)...)
	}
	return minutes
}

func TestEveryPathPausesARefusedLogin(t *testing.T) {
	once, twice := []int{0, 11, 77}, []int{0, 0, 11, 77}
	for name, row := range map[string]struct {
		action func(context.Context, *fence.Plan)
		want   []int
	}{
		"check":      {func(c context.Context, p *fence.Plan) { fence.Check(c, p, fence.Shot{}) }, once},
		"read ahead": {func(c context.Context, p *fence.Plan) { fence.ReadAhead(c, p, fence.Shot{}) }, once},
		"read off":   {func(c context.Context, p *fence.Plan) { fence.ReadOff(c, p, takeover) }, once},
		"fence":      {func(c context.Context, p *fence.Plan) { fence.Run(c, p, takeover, allow, discard) }, twice},
		"cycle":      {func(c context.Context, p *fence.Plan) { fence.Cut(c, p, takeover, allow, discard) }, twice},
		"switch on":  {func(c context.Context, p *fence.Plan) { fence.SwitchOn(c, p, fence.Shot{}, allow, discard) }, twice},
		"then on": {func(c context.Context, p *fence.Plan) {
			fence.Restore(c, p, fence.Shot{}, 1, false, allow, discard)
		}, twice},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := &guarded{err: errPassword}
			p := plan(t, fence.Budgets{}, fence.Level{g})
			if got := minutesOfCalls(g, 2*time.Hour, func() { row.action(t.Context(), p) }); !slices.Equal(got, row.want) {
				t.Errorf("%s: logins in the minutes %v, want %v", name, got, row.want)
			}
		})
	}
}

func TestOnlyARefusedLoginIsPaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refusing, silent := &guarded{err: errPassword}, &guarded{err: problem.Mark(problem.FenceNoAnswer, errors.New("silent"))}
		p := plan(t, fence.Budgets{}, fence.Level{refusing}, fence.Level{silent})
		for range 10 {
			fence.Run(t.Context(), p, takeover, allow, discard)
			time.Sleep(2 * time.Second)
		}
		silent.err = nil
		if r := fence.Run(t.Context(), p, takeover, allow, discard); r.Outcome != fence.Off || refusing.calls != 2 || silent.calls < 11 {
			t.Errorf("%d and %d calls, and then %+v", refusing.calls, silent.calls, r)
		}
	})
}

func TestAStrayRefusalDelaysAFenceOnlyBriefly(t *testing.T) {
	for call := range 4 { // on, the command, and off twice
		synctest.Test(t, func(t *testing.T) {
			g := &guarded{queue: append(make([]error, call), errPassword)}
			p := plan(t, fence.Budgets{}, fence.Level{g})
			fence.Run(t.Context(), p, takeover, allow, discard)
			time.Sleep(10 * time.Second)
			if r := fence.Run(t.Context(), p, takeover, allow, discard); r.Outcome != fence.Off {
				t.Errorf("after call %d was refused: %v", call+1, r.Err)
			}
		})
	}
}

// A device refuses every login for some seconds, as while it restarts. The fence is retried each
// second, and its failures are in the ledger.
func TestABriefRefusalDoesNotUseUpAFailoversAttempts(t *testing.T) {
	for _, readsAhead := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g := &guarded{err: errPassword, account: lockout.Supermicro()}
			p := plan(t, fence.Budgets{}, fence.Level{g})
			if readsAhead {
				fence.ReadAhead(t.Context(), p, fence.Shot{})
			}
			began := time.Now()
			for s := takeover; fence.Run(t.Context(), p, s, allow, discard).Outcome != fence.Off; time.Sleep(time.Second) {
				if s = takeover.WithFailover("db1/a", []string{"bmc"}); time.Since(began) > 5*time.Second {
					g.err = nil
				}
				if time.Since(began) > time.Minute {
					t.Fatalf("the fence still fails; read ahead: %v", readsAhead)
				}
			}
		})
	}
}

func TestAFailoverGetsOneFreshAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &guarded{err: errPassword}
		p := plan(t, fence.Budgets{}, fence.Level{g})
		h := fence.Check(t.Context(), p, fence.Shot{})[0]
		if want := "wrong user name, password or rights; next attempt at 00:11 UTC"; h.Cause().What != want {
			t.Errorf("the cause is %q", h.Cause().What)
		}
		time.Sleep(time.Minute)
		fence.Check(t.Context(), p, takeover)
		g.queue = []error{errors.New("no route")} // that doesn't use the attempt up
		var r fence.Result
		for range 5 {
			r = fence.Run(t.Context(), p, takeover, allow, discard)
		}
		if g.calls != 3 || r.Causes.First().Code != problem.FenceLoginRefused || !strings.HasSuffix(r.Causes.String(), "00:12 UTC") {
			t.Errorf("%d calls, and then %v", g.calls, r.Causes)
		}

		fence.Check(t.Context(), p, fence.Shot{}) // the suspect has returned, and later fails again
		g.err = nil
		if r := fence.Run(t.Context(), p, takeover, allow, discard); r.Outcome != fence.Off {
			t.Errorf("in the next failover: %v", r.Err)
		}
	})
}

func TestAnOperatorGetsOneAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &guarded{err: errPassword}
		p := plan(t, fence.Budgets{}, fence.Level{g})
		fence.Check(t.Context(), p, fence.Shot{})
		p.RetryLogins()
		fence.Check(t.Context(), p, fence.Shot{})
		if fence.Check(t.Context(), p, fence.Shot{}); g.calls != 2 {
			t.Errorf("%d calls", g.calls)
		}
	})
}

// Two members check db1's device, whose password changed at minute 0. From some minute on, they take
// turns at fencing db1, and see each other's refusals in the ledger.
func TestTwoNodesLockNoAccount(t *testing.T) {
	for dies := 7 * time.Minute; dies < 5*time.Hour; dies += 3 * time.Minute {
		synctest.Test(t, func(t *testing.T) {
			g := &guarded{err: errPassword, account: lockout.Supermicro()}
			plans := []*fence.Plan{plan(t, fence.Budgets{}, fence.Level{g}), plan(t, fence.Budgets{}, fence.Level{g})}
			for rank, p := range plans {
				p.ShareLogins(rank, len(plans))
			}
			s := fence.Shot{}
			for began, turn := time.Now(), 0; time.Since(began) < dies+3*time.Hour; turn++ {
				if time.Since(began) >= dies {
					if s = takeover; time.Since(began) > dies {
						s = s.WithFailover("db1/a", []string{"bmc"})
					}
					fence.Run(t.Context(), plans[turn/3%2], s, allow, discard)
				}
				fence.Check(t.Context(), plans[turn%2], s)
				time.Sleep(30 * time.Second)
			}
			if refused, locks := g.account.Totals(); locks > 0 {
				t.Errorf("db1 died after %v: %d refusals locked the account", dies, refused)
			}
		})
	}
}

func TestALockCountsOnlyIfNoOtherLevelWorks(t *testing.T) {
	locked := fence.Health{Level: 1, Device: "vm", Power: fence.PowerOn, Locked: "backup"}
	for want, checks := range map[string][]fence.Health{
		"vm: backup": {locked, {Level: 1, Power: fence.PowerOn}, {Level: 2, Err: errPassword}},
		"":           {locked, {Level: 2, Power: fence.PowerOn}},
	} {
		if got := fence.LockCause(checks).String(); got != want || fence.Fault(checks) != nil {
			t.Errorf("the lock is %q, want %q; the fault is %v", got, want, fence.Fault(checks))
		}
	}
}

package fence_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/fence"
)

func TestAnEarlyReadingIsTheFirstOfTwoOrNothing(t *testing.T) {
	const pause = 500 * time.Millisecond
	silent := fence.Shot{Boot: "db1/1"}.SilentSince(7)
	type between func(t *testing.T, p *fence.Plan, d *probe)
	for _, tt := range []struct {
		name      string
		wasOn     bool
		age       time.Duration
		between   between
		shot      fence.Shot
		takes     time.Duration
		commanded bool
		fails     bool
	}{
		{name: "it saves the pause", age: pause, shot: silent},
		{name: "too recent", age: pause - time.Millisecond, shot: silent, takes: pause},
		{name: "too old", age: 2*time.Second + time.Millisecond, shot: silent, takes: pause},
		{name: "the target renewed since", age: pause, shot: silent.SilentSince(8), takes: pause},
		{name: "another boot", age: pause, shot: fence.Shot{Boot: "db1/2"}.SilentSince(7), takes: pause},
		{name: "it said on", wasOn: true, age: pause, shot: silent, takes: pause},
		{name: "on by now", age: pause, shot: silent, takes: pause, commanded: true,
			between: func(_ *testing.T, _ *fence.Plan, d *probe) { d.off.Store(false) }},
		{name: "on in between", age: pause, shot: silent, takes: pause,
			between: func(t *testing.T, p *fence.Plan, d *probe) {
				d.off.Store(false)
				fence.Check(t.Context(), p, silent)
				d.off.Store(true)
			}},
		{name: "used up", age: pause, shot: silent, takes: pause,
			between: func(t *testing.T, p *fence.Plan, _ *probe) { fence.Run(t.Context(), p, silent, allow, quiet) }},
		{name: "a level that is not trusted", age: pause, shot: silent, fails: true,
			between: func(_ *testing.T, p *fence.Plan, _ *probe) { p.Distrust(1) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &probe{}
				d.off.Store(!tt.wasOn)
				p := plan(t, fence.Budgets{}, fence.Level{d})
				if off := fence.ReadAhead(t.Context(), p, silent); off == tt.wasOn || d.off.Load() != off {
					t.Fatalf("read as off: %v, is off: %v", off, d.off.Load())
				}
				d.off.Store(true)
				time.Sleep(tt.age)
				if tt.between != nil {
					tt.between(t, p, d)
				}
				began := time.Now()
				r := fence.Run(t.Context(), p, tt.shot, allow, quiet)
				if took := time.Since(began); took != tt.takes || r.Commanded != tt.commanded || (r.Outcome != fence.Off) != tt.fails {
					t.Errorf("after %v: %+v", took, r)
				}
			})
		})
	}
}

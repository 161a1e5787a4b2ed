package gauge

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRateAndTimeLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Gauge
		ctx := With(t.Context(), &g)
		is := func(want Reading) {
			t.Helper()
			if got := g.Read(); got != want {
				t.Errorf("%+v, want %+v", got, want)
			}
		}
		Wait(ctx, "waiting")
		from := Reader(ctx, strings.NewReader(strings.Repeat("x", 20000)), "receiving", 10000)
		is(Reading{Phase: "waiting"})
		flow := func(seconds int, each int64) {
			for range seconds {
				io.CopyN(io.Discard, from, each)
				time.Sleep(time.Second)
			}
		}
		flow(10, 100)
		is(Reading{Phase: "receiving", Bytes: 1000, Total: 10000, Rate: 100, Left: 91 * time.Second})
		flow(100, 10)
		if r := g.Read(); r.Rate < 9 || r.Rate > 10 {
			t.Errorf("the rate is not the recent one: %+v", r)
		}
		time.Sleep(time.Minute)
		is(Reading{Phase: "receiving", Bytes: 2000, Total: 10000})
		flow(1, 9000)
		if r := g.Read(); r.Total != r.Bytes || r.Left != 0 {
			t.Errorf("beyond the estimate: %+v", r)
		}
		g.Clear()
		is(Reading{})
	})
}

func TestOnlySilenceOrACancelEndsPatientWork(t *testing.T) {
	const week = 7 * 24 * time.Hour
	for name, row := range map[string]struct {
		begin func(context.Context, string)
		works time.Duration
		want  time.Duration
	}{
		"it never advances":            {Work, 0, Silence},
		"it advances for two days":     {Work, 48 * time.Hour, 48*time.Hour + Silence},
		"it advances until the cancel": {Work, 2 * week, week},
		"its advance can't be seen":    {Wait, 0, week},
		"it names no phase":            {func(context.Context, string) {}, 0, unmeasured},
	} {
		synctest.Test(t, func(t *testing.T) {
			step, cancel := Limit(t.Context(), 30*time.Second)
			defer time.AfterFunc(week, cancel).Stop()
			ctx, end := Patient(step)
			defer end()
			began := time.Now()
			row.begin(ctx, "working")
			for ; ctx.Err() == nil; time.Sleep(time.Minute) {
				if time.Since(began) <= row.works {
					Alive(ctx)
				}
			}
			if took := time.Since(began); took < row.want || took > row.want+2*time.Minute {
				t.Errorf("%s: it ended after %v, want %v", name, took, row.want)
			}
		})
	}
}

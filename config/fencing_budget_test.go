package config

import (
	"slices"
	"testing"
	"time"
)

func TestDefaultVerifyTimeoutLeavesTimeForEveryLevel(t *testing.T) {
	const s = time.Second
	for _, row := range []struct {
		levels        int
		timeout, want time.Duration
	}{{1, 0, 60 * s}, {2, 0, 60 * s}, {1, 30 * s, 30 * s}, {2, 30 * s, 10 * s}, {2, 60 * s, 20 * s}, {2, 600 * s, 60 * s}} {
		f := Fencing{Timeout: row.timeout, Levels: slices.Repeat([][]Device{{{Script: &Script{Timeout: 10 * s}}}}, row.levels)}
		if validateBudget(nil, &f, "fencing.db1", nil); f.VerifyTimeout != row.want {
			t.Errorf("%d levels in %v: got %v, want %v", row.levels, row.timeout, f.VerifyTimeout, row.want)
		}
	}
}

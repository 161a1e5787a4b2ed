package app

import (
	"runtime"
	"testing"
)

func TestProcessorsAreLimitedUnlessTheUserChose(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for _, tt := range []struct {
		env       string
		has, want int
	}{{"", 16, 4}, {"", 2, 2}, {"16", 16, 16}} {
		t.Setenv("GOMAXPROCS", tt.env)
		runtime.GOMAXPROCS(tt.has)
		limitProcessors()
		if got := runtime.GOMAXPROCS(0); got != tt.want {
			t.Errorf("%+v: %d", tt, got)
		}
	}
}

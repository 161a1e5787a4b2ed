package app

import (
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/solevip/solevip/config"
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

func TestLargeNodesCollectLessOftenUnlessTheUserChose(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	arbiters := config.Config{Cluster: config.Cluster{Nodes: []config.Node{{Role: "arbiter"}}}}
	for _, row := range []struct {
		name, gogc string
		conf       config.Config
		want       int
	}{
		{"few groups", "", config.Config{Groups: make([]config.Group, ManyGroups-1)}, 100},
		{"many groups", "", config.Config{Groups: make([]config.Group, ManyGroups)}, 200},
		{"remote arbiters", "", arbiters, 200},
		{"GOGC is set", "100", arbiters, 100},
	} {
		t.Setenv("GOGC", row.gogc)
		TuneRuntime(row.conf)
		if got := debug.SetGCPercent(100); got != row.want {
			t.Errorf("%s: %d %%, want %d", row.name, got, row.want)
		}
	}
}

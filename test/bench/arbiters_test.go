package bench_test

import (
	"os"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/fleet"
	"github.com/solevip/solevip/test/kit/lab"
)

// BenchmarkArbiters offers three arbiters 3,000 clusters, and notes how many they accept and how
// those fare. solevip-lab load measures the steps on the way.
func BenchmarkArbiters(b *testing.B) {
	dir, err := os.MkdirTemp("", "solevip-load-") // short enough for the path of a socket
	if err != nil {
		b.Fatal(err)
	}
	defer os.RemoveAll(dir)
	f, err := fleet.Start(solevip, dir, 3*time.Second)
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	if _, err := f.Grow(b.Context(), 3000); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		r := f.Measure(b.Context(), 15*time.Second)
		note(lab.Solevip, "remote arbiters: accepted of 3,000", float64(r.Clusters), "clusters")
		note(lab.Solevip, "remote arbiters: lost", float64(r.Expired), "leases")
		noteTime(lab.Solevip, "remote arbiters: beat, p99", r.P99)
	}
}

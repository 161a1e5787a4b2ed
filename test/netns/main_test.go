// Package netns_test holds the faults that solevip promises to survive, on real packets: real
// binaries, each machine in a network namespace, BMCs that really cut power, and package lab's judge, which
// asks every machine by its own MAC address. What a daemon says about itself is compared with what the judge saw, never
// taken for it.
//
// The tests need root.
package netns_test

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// The binaries under test, built once.
var solevip, solevipLab string

// measurements are printed at the end, one line per fault.
var (
	measurements []string
	writing      sync.Mutex
)

func figure(line string) {
	writing.Lock()
	defer writing.Unlock()
	measurements = append(measurements, line)
}

// unique tells the namespaces of tests apart that run at the same time, and from those of other runs.
func unique() string { return fmt.Sprintf("%d-%d", os.Getpid(), clusters.Add(1)) }

var clusters atomic.Int32

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	if tier.QuickOnly() || lab.Available(lab.Solevip) != nil {
		return m.Run() // each test skips with the reason
	}
	dir, err := os.MkdirTemp("", "solevip-netns-")
	if err != nil {
		fmt.Println(err)
		return 1
	}
	defer os.RemoveAll(dir)
	if solevip, solevipLab, err = lab.Programs(dir); err != nil {
		fmt.Println(err)
		return 1
	}
	code := m.Run()
	if err := tellFigures(); err != nil {
		fmt.Println("figures:", err)
		return 1
	}
	return code
}

// tellFigures prints what was measured and, because go test keeps what passing tests print to itself unless -v
// is given, adds it to the file that SOLEVIP_FIGURES names.
func tellFigures() error {
	if len(measurements) == 0 {
		return nil
	}
	text := "\nmeasured on real packets:\n   " + strings.Join(measurements, "\n   ") + "\n"
	return figures.Print(text, os.Getenv("SOLEVIP_FIGURES"))
}

// note keeps a fault's figures for the end.
func note(name string, ttl time.Duration, r lab.Report) {
	figure(fmt.Sprintf("%-44s ttl %-5v client outage %8s, two holders %5s",
		name, ttl, lab.Milliseconds(r.Outage.Length()), lab.Milliseconds(r.TwoHolders)))
}

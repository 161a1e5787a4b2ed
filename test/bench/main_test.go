// Package bench_test measures what docs/performance.md says, beside keepalived, fence_ipmilan and ipmitool on
// the same machine in one run, and prints it as one table. It asserts nothing about time.
package bench_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// The binaries that are measured, built once.
var solevip, solevipLab string

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "solevip-bench-")
	if err != nil {
		fmt.Println(err)
		return 1
	}
	defer os.RemoveAll(dir)
	if !tier.QuickOnly() && lab.Available(lab.Solevip) == nil {
		if solevip, solevipLab, err = lab.Programs(dir, "-trimpath", "-tags", "grpcnotrace", "-ldflags", "-s -w"); err != nil {
			fmt.Println(err)
			return 1
		}
	}
	code := m.Run()
	if err := results.print(); err != nil {
		fmt.Println(err)
		return 1
	}
	return code
}

// row is one line of the table: how something went with others, and with solevip.
type row struct {
	what                string
	theirs, ours, floor float64
	unit                string
}

// table collects rows, in the order in which they were first named.
type table struct {
	order []string
	rows  map[string]*row
}

var results = table{rows: map[string]*row{}}

func (t *table) row(what, unit string) *row {
	if t.rows[what] == nil {
		t.rows[what] = &row{what: what, unit: unit, theirs: -1, ours: -1, floor: -1}
		t.order = append(t.order, what)
	}
	return t.rows[what]
}

// note keeps a figure, of a program: the lab's names, or a tool's.
func note(program, what string, value float64, unit string) {
	r := results.row(what, unit)
	switch program {
	case lab.Solevip:
		r.ours = value
	case kernel:
		r.floor = value
	default:
		r.theirs = value
	}
}

// kernel stands for a program in figures of what the kernel alone needs.
const kernel = "kernel"

func noteTime(program, what string, d time.Duration) { note(program, what, milliseconds(d), "ms") }

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// print writes the table to the standard output, and adds it to the file that SOLEVIP_BENCH names.
func (t *table) print() error {
	out := figures.Table{Head: []string{"what", "unit", "others", "solevip", "ratio", "kernel's floor"}}
	for _, what := range t.order {
		r := t.rows[what]
		ratio := figures.None
		if r.theirs >= 0.1 && r.ours >= 0 { // a ratio to almost nothing is noise
			ratio = fmt.Sprintf("%.2f", r.ours/r.theirs)
		}
		for i, cell := range []string{r.unit, figures.Number(r.theirs), figures.Number(r.ours), ratio, figures.Number(r.floor)} {
			out.Set(r.what, out.Head[1+i], cell)
		}
	}
	return figures.Print(out.String(), os.Getenv("SOLEVIP_BENCH"))
}

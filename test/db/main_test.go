// Package db_test holds the proof that a group with a database keeps every write that a client was
// told is committed, and that no two servers take writes: real servers, real clients that remember
// what they were told, machines in network namespaces whose power is really cut. The same load
// against keepalived shows that the judge finds what is lost.
//
// The tests need root and a database server.
package db_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/solevip/solevip/internal/dbkind"
	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

var (
	// workshop has what all tests share: the binaries under test, and the data of a new server.
	workshop            string
	solevip, solevipLab string
)

// table has a line for each scenario, which is printed at the end, and below it what else was
// measured.
var table struct {
	sync.Mutex
	lines, below []string
}

func report(v verdict) {
	table.Lock()
	defer table.Unlock()
	table.lines = append(table.lines, v.String())
}

func addLine(text string) {
	table.Lock()
	defer table.Unlock()
	table.below = append(table.below, text)
}

// unique tells the namespaces of tests apart that run at the same time, and from those of other
// runs.
func unique() string { return fmt.Sprintf("%d-%d", os.Getpid(), beds.Add(1)) }

var beds atomic.Int32

func TestMain(m *testing.M) { os.Exit(runAll(m)) }

func runAll(m *testing.M) int {
	if tier.QuickOnly() || lab.Available(lab.Solevip) != nil {
		return m.Run() // each test skips with the reason
	}
	dir, err := os.MkdirTemp("", "solevip-db-")
	if err != nil {
		fmt.Println(err)
		return 1
	}
	defer os.RemoveAll(dir)
	defer postgres.Remove()
	workshop = dir
	if solevip, solevipLab, err = lab.Programs(dir); err != nil {
		fmt.Println(err)
		return 1
	}
	code := m.Run()
	if *onlyKind+*onlyName != "" && !chosen.Load() {
		fmt.Printf("no scenario has %q in its name and is played with %q: the databases are %s\n", *onlyName, *onlyKind, strings.Join(dbkind.Names(), ", "))
		return 1
	}
	if err := tell(); err != nil {
		fmt.Println("table:", err)
		return 1
	}
	return code
}

// tell prints the table, and adds it to the file that SOLEVIP_FIGURES names: go test keeps what
// passing tests print to itself.
func tell() error {
	if len(table.lines)+len(table.below) == 0 {
		return nil
	}
	slices.Sort(table.lines)
	text := "\n"
	if len(table.lines) > 0 {
		text += tableHead + "\n" + strings.Join(table.lines, "\n") + "\n\n"
	}
	text += strings.Join(table.below, "\n") + "\n"
	return figures.Print(text, os.Getenv("SOLEVIP_FIGURES"))
}

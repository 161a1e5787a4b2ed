// Command run is behind "make test", "make test-lab", "make race" and "make test-all". It calls
// the set-up scripts and "go test", checks that each selected test ran, and counts the results.
// It runs from the top of the tree.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

const usage = `usage: go run ./test/run [flags] SUITE...

SUITE is quick, lab, all, or one of these parts of all:
%s
.ci/run divides quick and lab into quick-virtual, quick-real, lab-virtual and lab-real.

flags:
`

var errFailed = errors.New("tests failed")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		if !errors.Is(err, errFailed) { // the summary has said so
			fmt.Fprintln(os.Stderr, "test: error:", err)
		}
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	packages := flag.String("packages", "", `test only these packages, such as "./vip/... ./arbiter/claim"`)
	strict := flag.Bool("strict", false, "fail a quick test that lacks a prerequisite, as the other tiers do")
	list := flag.Bool("parts", false, "print the names of the parts as JSON")
	setupOnly := flag.Bool("setup", false, "install what the suites need, and run no test")
	flag.Usage = func() {
		fmt.Fprintf(os.Stderr, usage, describe(parts()))
		flag.PrintDefaults()
	}
	flag.Parse()
	if *list {
		return json.NewEncoder(os.Stdout).Encode(namesOf(parts()))
	}
	suites, err := suitesNamed(flag.Args())
	if err != nil {
		return err
	}
	tests, err := scan(os.DirFS("."))
	if err != nil {
		return err
	}
	r := runner{dir: ".", out: os.Stdout, tests: tests, only: strings.Fields(*packages), strict: *strict}
	if err := r.setUp(ctx, suites); err != nil || *setupOnly {
		return err
	}
	return r.runSuites(ctx, suites)
}

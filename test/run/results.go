package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/solevip/solevip/test/kit/tier"
)

const module = "github.com/solevip/solevip"

// crashLine finds the reason why a test program ended early. The summary repeats it, because a CI
// service may keep only the last lines of a run.
var crashLine = regexp.MustCompile(`(?m)^(?:panic|fatal error|signal): .*`)

// event is a line of "go test -json"; see "go doc test2json".
type event struct {
	Action, Package, Test string
	Output                string
	Key, Value            string
	Elapsed               float64 // seconds
}

// result is what is known of one test or package.
type result struct {
	output      []byte
	skip        skip
	ended       bool
	paused      bool // it waits for its turn among the parallel tests
	hasChildren bool
	failed      bool // it, or a test below it
}

// results follows one call of "go test". It prints a line for each package and the output of each
// failure. A test with subtests counts as those.
type results struct {
	out     io.Writer
	summary *summary
	byID    map[testID]*result
}

func newResults(out io.Writer, s *summary) *results {
	return &results{out: out, summary: s, byID: map[testID]*result{}}
}

func (r *results) read(events io.Reader) error {
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) == nil {
			r.handle(e)
		} else {
			r.out.Write(line)
		}
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (r *results) handle(e event) {
	id := testID{strings.TrimPrefix(e.Package, module+"/"), e.Test}
	res := r.byID[id]
	if res == nil {
		res = &result{}
		r.byID[id] = res
		for _, parent := range r.parents(id) {
			parent.hasChildren = true
		}
	}
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "output":
		res.output = append(res.output, e.Output...)
	case "pause", "cont":
		res.paused = e.Action == "pause"
	case "attr":
		if cause := tier.Cause(e.Key); headings[cause] != "" {
			res.skip = skip{cause, e.Value}
		}
	case "pass", "fail", "skip":
		res.ended = true
		if id.name == "" {
			r.endPackage(id, e)
		} else {
			r.endTest(id, e.Action)
		}
		res.output = nil
	}
}

func (r *results) endTest(id testID, action string) {
	switch res := r.byID[id]; {
	case action == "fail":
		r.fail(id, "")
	case action == "skip" && res.skip.cause == "":
		r.fail(id, " (skipped without a cause: use test/kit/need or tier.Skip)")
	case action == "skip":
		r.summary.addSkip(res.skip)
	case !res.hasChildren:
		r.summary.passed++
	}
}

func (r *results) endPackage(id testID, e event) {
	// After a panic or a timeout, the stack is in the output of a test that never ended. Tests that
	// still waited for their turn would only bury it.
	for other, res := range r.byID {
		if other.dir == id.dir && !res.ended && !res.paused {
			r.fail(other, " (did not end)")
		}
	}
	verdict := "ok"
	if e.Action == "fail" || r.byID[id].failed {
		r.fail(id, "")
		verdict = "FAIL"
	}
	fmt.Fprintf(r.out, "%-4s %7.1fs  %s\n", verdict, e.Elapsed, id.dir)
}

func (r *results) fail(id testID, note string) {
	res := r.byID[id]
	r.out.Write(res.output)
	if !res.failed {
		r.summary.failed = append(r.summary.failed, id.String()+note)
		if line := crashLine.Find(res.output); line != nil {
			r.summary.failed[len(r.summary.failed)-1] += ": " + string(line)
		}
	}
	for _, each := range append(r.parents(id), res) {
		each.failed = true
	}
}

// parents are the tests above a subtest, and its package.
func (r *results) parents(id testID) (found []*result) {
	for id.name != "" {
		id.name = id.name[:max(0, strings.LastIndex(id.name, "/"))]
		if res := r.byID[id]; res != nil {
			found = append(found, res)
		}
	}
	return found
}

// expect fails each selected test that a passing package did not run.
func (r *results) expect(selected []test) {
	for _, t := range selected {
		pkg := r.byID[testID{dir: t.dir}]
		if r.byID[t.testID] == nil && (pkg == nil || !pkg.failed) {
			r.summary.failed = append(r.summary.failed, t.String()+" (did not run)")
		}
	}
}

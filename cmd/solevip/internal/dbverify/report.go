// Package dbverify puts the progress and the result of db verify into words. It compares nothing
// itself, and expects texts that are already safe for a terminal.
package dbverify

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/database/verify"
	"github.com/solevip/solevip/internal/problem"
)

// The exit codes of db verify, besides that of wrong usage.
const (
	ExitEqual      = 0
	ExitDifferent  = 1
	ExitIncomplete = 2
)

// ExitCode is the code for a result. It is 0 only for equal data.
func ExitCode(r api.VerifyResult) int {
	switch r {
	case api.VerifyEqual:
		return ExitEqual
	case api.VerifyDifferent:
		return ExitDifferent
	}
	return ExitIncomplete
}

// Report is a paragraph for each replica, followed by what to do.
func Report(a api.VerifyAnswer) string {
	var lines []string
	for _, c := range a.Replicas {
		lines = append(lines, headline(a, c))
		for _, detail := range details(a.Primary, c) {
			lines = append(lines, "  "+detail)
		}
	}
	return strings.Join(append(lines, nextSteps(a)...), "\n") + "\n"
}

func headline(a api.VerifyAnswer, c api.Comparison) string {
	scope := ""
	if len(a.Tables) > 0 {
		scope = " in " + strings.Join(a.Tables, ", ")
	}
	switch {
	case c.Result == api.VerifyDifferent:
		return fmt.Sprintf("✕ %s differs from the primary %s%s", c.Node, a.Primary, scope)
	case c.Error != "":
		return fmt.Sprintf("? %s could not be compared with the primary %s", c.Node, a.Primary)
	case c.Result != api.VerifyEqual:
		return fmt.Sprintf("? %s was only partly compared with the primary %s%s; no difference was found",
			c.Node, a.Primary, scope)
	case c.Physical:
		return fmt.Sprintf("✓ %s matches the primary %s in what can differ between physical copies", c.Node, a.Primary)
	case len(c.Skipped) > 0:
		return fmt.Sprintf("✓ %s has the same data as the primary %s%s, apart from what was skipped",
			c.Node, a.Primary, scope)
	}
	return fmt.Sprintf("✓ %s has the same data as the primary %s%s", c.Node, a.Primary, scope)
}

func details(primary string, c api.Comparison) (lines []string) {
	for _, d := range c.Differences {
		lines = append(lines, describeDifference(d, primary, c.Node)...)
	}
	for _, s := range c.Skipped {
		why := cmp.Or(skipWords[verify.Skip(s.Why)], s.Why)
		if c.Physical && isLocked(s) {
			why = "the database refuses solevip's login"
		}
		lines = append(lines, fmt.Sprintf("skipped %s: %s", s.Object, why))
	}
	if c.Error != "" {
		return append(lines, c.Error)
	}
	took := time.Duration(max(c.TookMS, 1)) * time.Millisecond
	if took > time.Second {
		took = took.Round(100 * time.Millisecond)
	}
	if c.Physical {
		return append(lines,
			"rows are not compared: a replica is a physical copy, which replays every change to the files",
			fmt.Sprintf("checked the versions of the collations and extensions in use (%d) in %v", c.Objects, took))
	}
	compared := count(c.Tables, "table") + " with " + count(c.Rows, "row")
	if others := c.Objects - c.Tables; others > 0 {
		compared += ", and " + count(others, "other object") + ","
	}
	lines = append(lines, fmt.Sprintf("compared %s in %v", compared, took))
	if c.VersionsDiffer {
		lines = append(lines, "the servers have different versions, so only rows and names were compared")
	}
	return lines
}

var skipWords = map[verify.Skip]string{
	verify.Locked:     "a session has locked it, or is changing its definition",
	verify.Changing:   "some rows changed faster than they could be compared; the other rows were compared",
	verify.NotStored:  "the server doesn't store its rows, as with MEMORY; its definition was compared",
	verify.Blocking:   "reading it would block writes, because it is large, not InnoDB, and has no key",
	verify.Unreadable: "a server refuses to read it; try CHECK TABLE on both",
}

func describeDifference(d api.Difference, primary, replica string) []string {
	what := d.How
	switch verify.How(d.How) {
	case verify.Missing:
		what = "missing on " + replica
	case verify.Extra:
		what = "only on " + replica
	case verify.DefinitionDiffers:
		what = "the definition differs"
		if d.OnPrimary != d.OnReplica {
			what = fmt.Sprintf("%s on %s, but %s on %s",
				cmp.Or(d.OnPrimary, "none"), primary, cmp.Or(d.OnReplica, "none"), replica)
		}
	case verify.RowsDiffer:
		what = "rows differ"
		if len(d.Ranges) == 0 {
			what += "; without a key they can't be located"
		}
	}
	if d.Local {
		what += " (local to the machine)"
	}
	lines := []string{d.Object.String() + ": " + what}
	for _, r := range d.Ranges {
		if r.First == r.Last {
			lines = append(lines, fmt.Sprintf("  %s = %s", r.Key, r.First))
		} else {
			lines = append(lines, fmt.Sprintf("  %s from %s to %s", r.Key, r.First, r.Last))
		}
	}
	if d.More {
		lines = append(lines, "  further rows may differ; the table's comparison was stopped here")
	}
	return lines
}

const manual = `see "The data differ" in docs/database-operation.md`

func nextSteps(a api.VerifyAnswer) (lines []string) {
	var stale []string
	local, failed, locked := false, false, false
	for _, c := range a.Replicas {
		if slices.ContainsFunc(c.Differences, func(d api.Difference) bool { return !d.Local }) {
			stale = append(stale, c.Node)
		}
		local = local || slices.ContainsFunc(c.Differences, func(d api.Difference) bool { return d.Local })
		locked = locked || slices.ContainsFunc(c.Skipped, isLocked)
		failed = failed || c.Error != "" || c.Physical && len(c.Skipped) > 0
	}
	if len(stale) > 0 {
		lines = append(lines,
			"next: decide which server is right, because the primary may be the damaged one; "+manual,
			fmt.Sprintf("  if %s is right, run on %s: %s",
				a.Primary, strings.Join(stale, " and "), problem.Solevip("db", "rebuild", a.Group)),
			fmt.Sprintf("  if not, correct the data on %s, and then run: %s",
				a.Primary, problem.Solevip("db", "verify", a.Group)))
	}
	if local {
		lines = append(lines, "next: a local difference blocks no failover, and a rebuild may not end it; "+manual)
	}
	if failed {
		lines = append(lines, "next: fix the cause, and run this command again; see also "+
			problem.Solevip("db", "status", a.Group))
	} else if locked {
		lines = append(lines, "next: run this command again when the lock has ended")
	}
	return lines
}

func isLocked(s api.Skipped) bool { return s.Why == string(verify.Locked) }

// count is [cli.Count] with commas in a large number.
func count[N int | int64](n N, what string) string {
	if n < 1000 {
		return cli.Count(int(n), what)
	}
	return groupDigits(int64(n)) + " " + what + "s"
}

func groupDigits(n int64) string {
	if n < 1000 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%s,%03d", groupDigits(n/1000), n%1000)
}

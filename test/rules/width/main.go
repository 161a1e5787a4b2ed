// Command width checks that new and changed lines of Go source, tests included, fit 120 columns.
// A tab counts as four columns, and every other character as one. Run it at the top of the tree:
//
//	go run ./test/rules/width          report each line that is too long
//	go run ./test/rules/width -prune   also remove the baseline's unused entries
//
// Many lines are older than the limit. baseline.txt lists a hash of each, so the check needs no
// git history. Such a line may move, even to another file, and its indentation and alignment may
// change. Once it is edited or copied, it must fit. Nothing adds to the baseline, and an unused
// entry is not an error.
//
// Three kinds of lines are exempt, because they cannot be broken:
//
//   - a comment line that has only a URL
//   - a struct field that crosses the limit with its tag, and has nothing after the tag
//   - a line that is inside a raw string from its start to beyond the limit
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

const baselineFile = "test/rules/width/baseline.txt"

func main() {
	prune := flag.Bool("prune", false, "remove the entries of the baseline that no line uses")
	flag.Parse()
	if err := check(".", *prune, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "width:", err)
		os.Exit(1)
	}
}

// check reports the long lines below root that the baseline does not cover.
func check(root string, prune bool, report io.Writer) error {
	old, err := readBaseline(filepath.Join(root, baselineFile))
	if err != nil {
		return fmt.Errorf("%w (run this at the top of the tree)", err)
	}
	lines, err := longLines(os.DirFS(root))
	if err != nil {
		return err
	}
	found := tally(lines)
	if prune {
		if err := old.intersect(found).write(filepath.Join(root, baselineFile)); err != nil {
			return err
		}
	}
	failed := false
	for _, l := range lines {
		allowed, copies := old[l.hash], found[l.hash]
		if copies <= allowed {
			continue
		}
		failed = true
		fmt.Fprintf(report, "%s:%d: the line has %d columns, and the limit is %d", l.file, l.number, l.columns, limit)
		if allowed > 0 {
			// The baseline has no places, so it cannot tell the copy from the original.
			fmt.Fprintf(report, " (the tree has it %d times, the baseline %d: wrap the new copy)", copies, allowed)
		}
		fmt.Fprintln(report)
	}
	if failed {
		return fmt.Errorf("wrap these new or changed lines; a tab counts as %d columns", tabColumns)
	}
	return nil
}

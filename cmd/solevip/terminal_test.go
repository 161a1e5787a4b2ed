package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/creack/pty"
	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"
)

const narrow = 80

// showOnTerminal returns what a terminal of 80 columns gets from a function.
func showOnTerminal(run func(terminal *os.File) error) (string, error) {
	text, err := typeAtTerminal("", narrow, run)
	return strings.ReplaceAll(text, "\r\n", "\n"), err
}

// typeAtTerminal types an input at a terminal, runs a function, and returns what the terminal shows.
//
// testscript's ttyin closes its terminal without waiting for the reader, and so loses output on a
// busy machine.
func typeAtTerminal(input string, columns uint16, run func(terminal *os.File) error) (string, error) {
	controller, terminal, err := pty.Open()
	if err != nil {
		return "", err
	}
	defer controller.Close()
	defer terminal.Close()
	_, err = controller.WriteString(input)
	if err = errors.Join(err, pty.Setsize(terminal, &pty.Winsize{Rows: 24, Cols: columns})); err != nil {
		return "", err
	}
	shown := make(chan []byte, 1)
	go func() {
		text, _ := io.ReadAll(controller) // Linux ends the output of a closed terminal with EIO
		shown <- text
	}()
	err = errors.Join(run(terminal), terminal.Close())
	return string(<-shown), err
}

// atTerminal is the script command "terminal FILE ARGS...". It runs solevip with a terminal of unknown
// size as its standard input and error, and types FILE there. What the terminal shows becomes stderr.
func atTerminal(ts *testscript.TestScript, neg bool, args []string) {
	const endOfInput = "\x04"
	shown, err := typeAtTerminal(ts.ReadFile(args[0])+endOfInput, 0, func(terminal *os.File) error {
		return ts.Exec("sh", append([]string{"-c", `exec solevip "$@" <"$0" 2>"$0"`, terminal.Name()}, args[1:]...)...)
	})
	fmt.Fprint(ts.Stdout(), ts.ReadFile("stdout"))
	fmt.Fprint(ts.Stderr(), shown)
	if failed := err != nil; failed != neg {
		ts.Fatalf("solevip ended with error %v; want a failure: %v", err, neg)
	}
}

// atNarrowTerminal is the script command "narrow N ARGS...". It is "code" with both outputs on a
// terminal of 80 columns. What the terminal shows becomes stdout.
func atNarrowTerminal(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 {
		ts.Fatalf("usage: narrow N ARGS...")
	}
	shown, err := runAtNarrowTerminal(ts, args[1:])
	fmt.Fprint(ts.Stdout(), shown)
	checkCode(ts, args[0], err)
}

// runAtNarrowTerminal fails the script if a line of text is too wide.
func runAtNarrowTerminal(ts *testscript.TestScript, args []string) (string, error) {
	shown, err := showOnTerminal(func(terminal *os.File) error {
		const script = `NO_COLOR=1 exec solevip "$@" >"$0" 2>&1`
		return ts.Exec("sh", append([]string{"-c", script, terminal.Name()}, args...)...)
	})
	if line := findBrokenLine(shown); line != "" && !slices.Contains(args, "json") {
		ts.Fatalf("a terminal of %d columns breaks the line %q of:\n%s", narrow, line, shown)
	}
	return shown, err
}

// mayBeWide matches the lines that must stay whole: a single word, and an indented command.
var mayBeWide = regexp.MustCompile(`^ *\S+$|^ +(solevip|ssh|scp|systemctl|chown|chmod) [^(]*$`)

func findBrokenLine(text string) string {
	for line := range strings.SplitSeq(text, "\n") {
		if cli.Columns(line) > narrow && !mayBeWide.MatchString(line) {
			return line
		}
	}
	return ""
}

// isReport reports whether a command changes nothing and is quick, so that a script can run it twice.
func isReport(args []string) bool {
	line := strings.Join(args, " ") + " "
	return !slices.Contains(args, "json") && slices.ContainsFunc(
		[]string{"status ", "history ", "db status ", "fence status ", "fence history ", "check "},
		func(verb string) bool { return strings.HasPrefix(line, verb) })
}

func TestEveryHelpFitsANarrowTerminal(t *testing.T) {
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		shown, err := showOnTerminal(func(terminal *os.File) error {
			root := newRoot()
			root.SetOut(terminal)
			cli.FitToTerminal(root)
			root.SetArgs(append(strings.Fields(c.CommandPath())[1:], "--help"))
			return root.Execute()
		})
		if err != nil || !strings.Contains(shown, "Usage:") {
			t.Errorf("%s: %v\n%s", c.CommandPath(), err, shown)
		}
		for line := range strings.Lines(shown) {
			if cli.Columns(line) > narrow {
				t.Errorf("%s: continue this example on another line:\n%s", c.CommandPath(), line)
			}
		}
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(newRoot())
}

package cli

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// Ask prints a question and returns the operator's answer. It fails at the end of the input.
func Ask(c *cobra.Command, question string) (string, error) {
	fmt.Fprint(c.ErrOrStderr(), question, " ")
	in := bufio.NewReader(c.InOrStdin())
	c.SetIn(in) // it may have read the next answer, too
	line, err := Interruptible(c.Context(), func() (string, error) { return in.ReadString('\n') })
	if err != nil && line == "" {
		return "", err
	}
	return strings.TrimSpace(line), nil
}

// Interruptible waits for an operator's input, or for Ctrl-C. The read can't be cancelled; it ends
// with the process.
func Interruptible[T any](ctx context.Context, read func() (T, error)) (T, error) {
	var got, none T
	done := make(chan error, 1)
	go func() {
		var err error
		got, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return got, err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

// AskSecret asks a question without echoing the answer.
func AskSecret(c *cobra.Command, terminal bool, question string) ([]byte, error) {
	if !terminal {
		text, err := Ask(c, question)
		return []byte(text), err
	}
	fd := int(os.Stdin.Fd())
	state, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}
	defer term.Restore(fd, state) // after Ctrl-C the echo is still off
	defer fmt.Fprintln(c.ErrOrStderr())
	fmt.Fprint(c.ErrOrStderr(), question, " ")
	return Interruptible(c.Context(), func() ([]byte, error) { return term.ReadPassword(fd) })
}

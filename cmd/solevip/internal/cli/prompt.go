package cli

import (
	"bufio"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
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

package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/solevip/solevip/cmd/solevip/internal/hint"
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

// Confirm asks the operator, unless yes is set. The end of the input is an error, so that a script
// doesn't take it for success.
func Confirm(c *cobra.Command, yes bool) (bool, error) {
	if yes {
		return true, nil
	}
	answer, err := Ask(c, "Go on? [y/N]")
	if errors.Is(err, io.EOF) {
		fmt.Fprintln(c.ErrOrStderr())
		err = hint.With(errors.New("nothing was changed, because the question got no answer"),
			"to continue without the question, add --yes")
	}
	return slices.Contains([]string{"y", "yes"}, strings.ToLower(answer)), err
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

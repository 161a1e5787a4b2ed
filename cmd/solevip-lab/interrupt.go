package main

import (
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

// interruptible lets a command clean up also when its terminal or its output is closed.
func interruptible(run func(*cobra.Command) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, _ []string) error {
		ctx, cancel := signal.NotifyContext(c.Context(), syscall.SIGHUP)
		defer cancel()
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a write then fails instead
		c.SetContext(ctx)
		c.SetOut(cancelOnError{c.OutOrStdout(), cancel})
		err := run(c)
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		return err
	}
}

type cancelOnError struct {
	w      io.Writer
	cancel func()
}

func (c cancelOnError) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	if err != nil {
		c.cancel()
	}
	return n, err
}

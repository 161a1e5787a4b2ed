package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/sandbox"
)

const namespacesHint = "solevip-lab: hint: run it as root on a host or in a privileged container, or try `make demo`"

// findSandbox tries this process's own rights, and then a user namespace. It builds a lab in each,
// because some systems allow a user namespace and then refuse everything in it.
func findSandbox(ctx context.Context) (box sandbox.Sandbox, err error) {
	for _, box = range []sandbox.Sandbox{{}, {UserNamespace: true}} {
		var output strings.Builder
		err = box.Run(ctx, &output, &output, "try-namespaces")
		switch refused, notStarted := errors.AsType[*fs.PathError](err); {
		case err == nil:
			return box, nil
		case errors.Is(err, syscall.ENOSPC):
			err = errors.New("a limit in /proc/sys/user is reached")
		case notStarted:
			err = refused.Err
		case output.Len() > 0:
			line, _, _ := strings.Cut(output.String(), "\n")
			err = errors.New(strings.TrimPrefix(line, errorPrefix))
		}
	}
	return box, fmt.Errorf("network namespaces are not available here (%w)", err)
}

// tryNamespacesCommand succeeds if the demos can use real packets.
func tryNamespacesCommand() *cobra.Command {
	return &cobra.Command{
		Use: "try-namespaces", Hidden: true, Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if sandbox.Inside() {
				return lab.TryKernel(c.Context())
			}
			_, err := findSandbox(c.Context())
			return err
		},
	}
}

// rerunIn runs this process's command line in a sandbox.
func rerunIn(box sandbox.Sandbox, c *cobra.Command) error {
	err := box.Run(c.Context(), c.OutOrStdout(), c.ErrOrStderr(), os.Args[1:]...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return exitCode(exit.ExitCode())
	}
	return err
}

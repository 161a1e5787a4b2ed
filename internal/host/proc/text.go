package proc

import (
	"context"
	"errors"
	"syscall"
)

// RunText is [Run] that has /bin/sh read a program which is a text without #! in its first line, as shells and keepalived do.
func RunText(ctx context.Context, c Command) (Result, error) {
	res, err := Run(ctx, c)
	if errors.Is(err, syscall.ENOEXEC) {
		c.Path, c.Args = "/bin/sh", append([]string{c.Path}, c.Args...)
		return Run(ctx, c)
	}
	return res, err
}

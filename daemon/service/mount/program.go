package mount

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/text/printable"
)

// run runs a program of util-linux, and returns its standard output. An exit status is an error
// unless it is 0 or one of harmless. It outwaits a program that hangs in the kernel.
func run(ctx context.Context, name string, args []string, harmless ...int) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		if path, err = exec.LookPath("/sbin/" + name); err != nil {
			return "", fmt.Errorf("the program %s is not installed", name)
		}
	}
	var out strings.Builder
	// The server of a FUSE file system is a child of mount.
	r, err := proc.Run(ctx, proc.Command{Path: path, Args: args, Env: proc.Env(), Stdout: &out, KeepChildren: true})
	if hanging, ok := errors.AsType[*proc.Hanging](err); ok {
		<-hanging.Ended
	}
	if err != nil {
		return "", err
	}
	if r.Code != 0 && !slices.Contains(harmless, r.Code) {
		said := printable.Line(strings.Join(strings.Fields(string(r.Output)), " "))
		return "", errors.New(cmp.Or(said, fmt.Sprintf("%s: exit status %d", name, r.Code)))
	}
	return strings.TrimSpace(out.String()), nil
}

// blkid reads the disks, and not its cache, which knows nothing of what another node wrote.
func blkid(ctx context.Context, args ...string) (string, error) {
	const nothingFound = 2
	return run(ctx, "blkid", append([]string{"-c", "/dev/null"}, args...), nothingFound)
}

// share is a third of the time that ctx has left, and at most limit.
func share(ctx context.Context, limit time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(limit, time.Until(deadline)/3)
	}
	return limit
}

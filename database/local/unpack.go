package local

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/internal/host/proc"
)

// Unpack runs a program that reads a stream to its end, as the owner of the data.
func (e Exchange) Unpack(ctx context.Context, from io.Reader, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	user, group, err := e.user().IDs()
	if err != nil {
		return err
	}
	if user != os.Geteuid() {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(user), Gid: uint32(group)}}
		for _, id := range confine.GroupsOf(user) {
			cmd.SysProcAttr.Credential.Groups = append(cmd.SysProcAttr.Credential.Groups, uint32(id))
		}
	}
	in := &Unframed{From: from}
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.WaitDelay = "/", proc.Env(), bulkInput{in}, time.Second
	out, err := cmd.CombinedOutput()
	if err == nil {
		_, err = io.Copy(io.Discard, in) // what comes after the archive's end
	} else {
		err = fmt.Errorf("%w: %s", err, proc.Result{Output: out}.LastLine())
	}
	return explainUnpacking(ctx, in, err)
}

// bulkInput is a long stream for a program's standard input.
type bulkInput struct{ io.Reader }

// WriteTo widens the program's pipe, and fills it in large pieces.
func (in bulkInput) WriteTo(to io.Writer) (int64, error) {
	if pipe, is := to.(*os.File); is {
		proc.Widen(pipe)
	}
	buffer := bufio.NewWriterSize(struct{ io.Writer }{to}, copyBuffer) // a file's ReadFrom would bypass it
	n, err := buffer.ReadFrom(in.Reader)
	return n, cmp.Or(err, buffer.Flush())
}

// explainUnpacking names the first cause, since a stream that breaks off also fails its reader.
func explainUnpacking(ctx context.Context, in *Unframed, err error) error {
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("receive the base backup: %w", context.Cause(ctx))
	case in.Err != nil && in.Err != io.EOF:
		return fmt.Errorf("the base backup was interrupted: %w", in.Err)
	case err != nil:
		return fmt.Errorf("unpack the base backup: %w", err)
	}
	return nil
}

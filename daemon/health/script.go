package health

import (
	"context"
	"errors"

	"github.com/solevip/solevip/internal/host/proc"
)

// Script runs a program: exit status 0 is good. There is no shell. What it leaves running stays, as
// a check may restart its service. At the time limit all its processes get SIGTERM, and are then killed.
// It isn't run when somebody else could have changed it ([proc.CheckAs]), which is a bad answer.
type Script struct {
	Path string // absolute
	Args []string
	Env  []string // beside [proc.Env]'s
	User proc.User
	// Follows names the program that chooses the primary, if the script checks for the primary.
	// Exit status 10 then reports a healthy replica; see [CheckState.Manager].
	Follows string
}

func (s Script) Probe(ctx context.Context) error {
	_, err := s.run(ctx)
	return err
}

// run also returns the exit status, if the program ended by itself.
func (s Script) run(ctx context.Context) (int, error) {
	if err := proc.CheckAs(s.Path, s.User); err != nil {
		return 0, err
	}
	res, err := proc.RunText(ctx, proc.Command{
		Path: s.Path, Args: s.Args, Env: proc.Env(s.Env...), User: s.User, KeepChildren: true, Grace: proc.CleanupTime,
	})
	if hangs, ok := errors.AsType[*proc.Hanging](err); ok {
		<-hangs.Ended // or each question would leave a process and a thread behind
	}
	switch {
	case err != nil:
		return 0, err
	case res.Code == replicaExitStatus && s.Follows != "":
		return res.Code, replica{s.Follows}
	case res.Code != 0 && res.LastLine() != "":
		return res.Code, no("%s: exit status %d: %s", s.Path, res.Code, res.LastLine())
	case res.Code != 0:
		return res.Code, no("%s: exit status %d", s.Path, res.Code)
	}
	return 0, nil
}

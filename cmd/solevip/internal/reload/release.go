package reload

import (
	"context"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// TooOld refuses to take over from a daemon whose cluster still has a release before
// [arbiter.OldestRelease]. This program would release its groups there, and take none. Every release
// runs the new program's check before it reloads, so the old daemon goes on.
func TooOld(ctx context.Context, file, runDir string) config.Errors {
	if runDir == "" {
		return nil
	}
	who := whoIsTooOld(ctx, api.NewClient(runDir))
	if who == "" {
		return nil
	}
	return config.Errors{{
		Code: problem.FileCannotReload, File: file,
		What: who + " is older than solevip " + arbiter.OldestRelease + ", and this release can't run beside it",
		Hint: "upgrade every node to " + arbiter.OldestRelease + " first; " +
			"or stop solevip on all nodes, upgrade them, and start them again",
	}}
}

// whoIsTooOld is "" if no daemon answers.
func whoIsTooOld(ctx context.Context, daemon *api.Client) string {
	switch old, err := daemon.IsTooOld(ctx); {
	case err != nil:
		return ""
	case old:
		return "the running daemon"
	}
	// A daemon of this release must still reload, so that the operator can remove the missing node.
	s, err := daemon.Status(ctx)
	if u := s.Upgrade; err == nil && u != nil && u.Version < arbiter.OldestVersion && u.To < arbiter.Version {
		return "another node of the cluster"
	}
	return ""
}

package reload

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/hook"
	"github.com/solevip/solevip/internal/problem"
)

// Excluded is what on this machine keeps groups away from it, by group. The others do without them: a
// dead network card must not take along what is on the good one, nor the node's vote.
type Excluded map[string]config.Errors

// Judge has them among a file's mistakes where it is refused for others, and where they are about
// groups that are up by a run directory: such a file would take them away. So it is when a database
// can't be looked after.
func (a Excluded) Judge(runDir string, err error) error {
	if err == nil {
		return perm.WithMistakes(a.those(runDir, true), nil)
	}
	for _, problems := range a {
		err = perm.WithMistakes(problems, err)
	}
	if bad, ok := errors.AsType[config.Errors](err); ok && len(a) > 0 {
		return byPlace(bad)
	}
	return err
}

// Rest is about the other groups.
func (a Excluded) Rest(runDir string) config.Errors { return a.those(runDir, false) }

func (a Excluded) those(runDir string, mistaken bool) (all config.Errors) {
	if len(a) == 0 {
		return nil
	}
	held := daemon.Held(runDir)
	for name, problems := range a {
		for _, p := range problems {
			if mistaken == (slices.Contains(held, name) || p.Section == config.SectionDatabase) {
				all = append(all, p)
			}
		}
	}
	return inOrder(all)
}

// Fault is why a group can't be here until the file is read again, or "". An interface may come by
// itself, and the group's virtual routers wait for it.
func (a Excluded) Fault(group string) string {
	return a.about(group, func(p config.Problem) bool { return p.Code != problem.InterfaceMissing })
}

// about is the first problem of a group for which is says yes.
func (a Excluded) about(group string, is func(config.Problem) bool) string {
	for _, p := range a[group] {
		if is(p) {
			return problem.Problem{What: p.Key + ": " + p.What, Remedy: p.Hint}.String() + ", then: solevip reload"
		}
	}
	return ""
}

// RunHook runs a group's hook, unless something is wrong with one of them: a service that can't be
// stopped as the operator wants it isn't given back as if it were.
func (a Excluded) RunHook(ctx context.Context, h hook.Hook, stage string, f hook.Facts) error {
	if wrong := a.about(f.Group, func(p config.Problem) bool { return p.Section == config.SectionHooks }); wrong != "" {
		return errors.New(wrong)
	}
	return hook.Run(ctx, h, stage, f)
}

// byPlace sorts mistakes by where they are in the file.
func byPlace(all config.Errors) config.Errors {
	slices.SortStableFunc(all, func(a, b config.Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	return all
}

package reload

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
)

// Excluded maps each group that this node can't hold to the reasons, such as a missing interface or
// hook. The daemon runs without those groups, so that one dead network card costs neither the other
// groups nor the node's vote.
type Excluded map[string]config.Errors

// JoinErrors adds the problems that count as errors to err. All of them count if the file has other
// errors. Otherwise a problem counts if its group is up on this node.
func (a Excluded) JoinErrors(runDir string, err error) error {
	if err == nil {
		return perm.WithMistakes(a.problems(runDir, true), nil)
	}
	for _, problems := range a {
		err = perm.WithMistakes(problems, err)
	}
	if bad, ok := errors.AsType[config.Errors](err); ok && len(a) > 0 {
		return sortByPosition(bad)
	}
	return err
}

// InChangedServices returns the problems of the lists of services that differ from those in force.
// They refuse a reload on a backup, too. An old problem does not hold up other changes.
func (a Excluded) InChangedServices(is, next config.Config) (all config.Errors) {
	for name, problems := range a {
		before, _ := is.Group(name)
		after, _ := next.Group(name)
		for _, p := range problems {
			if p.Section == config.SectionServices && !slices.EqualFunc(before.ServiceList(), after.ServiceList(), service.Spec.Same) {
				all = append(all, p)
			}
		}
	}
	return sortByPosition(all)
}

// Warnings returns the problems that don't count as errors.
func (a Excluded) Warnings(runDir string) config.Errors { return a.problems(runDir, false) }

func (a Excluded) problems(runDir string, blocking bool) (all config.Errors) {
	if len(a) == 0 {
		return nil
	}
	held := daemon.Held(runDir)
	for name, problems := range a {
		for _, p := range problems {
			if blocking == slices.Contains(held, name) {
				all = append(all, p)
			}
		}
	}
	return sortByKey(all)
}

// Fault returns why this node can't hold a group until the next reload, or "". A missing interface
// is no fault: it may appear later, and the group's virtual routers wait for it.
func (a Excluded) Fault(group string) string {
	return a.firstProblem(group, func(p config.Problem) bool { return p.Code != problem.InterfaceMissing })
}

// Repaired reports whether a reload would give this node a group back, by the problems that
// [Source.Recheck] has found.
func (a Excluded) Repaired(found []config.Problem) bool {
	remains := func(p config.Problem) bool {
		return p.Code != problem.FileDoubtful || slices.ContainsFunc(a[p.Group], func(was config.Problem) bool { return was.Key == p.Key })
	}
	faulty := func(group string) bool { return a.Fault(group) != "" }
	return slices.ContainsFunc(slices.Collect(maps.Keys(a)), faulty) && !slices.ContainsFunc(found, remains)
}

// OfDatabase returns why a group's database can't be used, such as an unreadable password, or nil.
func (a Excluded) OfDatabase(group string) error {
	if i := slices.IndexFunc(a[group], func(p config.Problem) bool { return p.Section == config.SectionDatabase }); i >= 0 {
		return errors.New(a[group][i].Key + ": " + a[group][i].What)
	}
	return nil
}

// firstProblem returns the text of a group's first matching problem, or "".
func (a Excluded) firstProblem(group string, is func(config.Problem) bool) string {
	for _, p := range a[group] {
		if is(p) {
			return problem.Problem{What: p.Key + ": " + p.What, Remedy: p.Hint}.String() + ", then: solevip reload"
		}
	}
	return ""
}

// RunHook runs a hook. It fails if any hook of the group is unusable, so that the group is never
// released without an orderly stop.
func (a Excluded) RunHook(ctx context.Context, h hook.Hook, stage string, f hook.Facts) error {
	if wrong := a.firstProblem(f.Group, func(p config.Problem) bool { return p.Section == config.SectionHooks }); wrong != "" {
		return errors.New(wrong)
	}
	return hook.Run(ctx, h, stage, f)
}

// sortByPosition sorts mistakes by where they are in the file.
func sortByPosition(all config.Errors) config.Errors {
	slices.SortStableFunc(all, func(a, b config.Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	return all
}

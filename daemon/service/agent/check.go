package agent

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/solevip/solevip/internal/service"
)

// Check compares a spec with the agent on this node. It runs only the meta-data action: validate-all
// needs the disks that a backup has not mounted, and some agents write files in it.
func Check(ctx context.Context, spec service.Spec) []service.Finding {
	findings, err := examine(ctx, spec, new(describer))
	if err != nil {
		return []service.Finding{{Key: "name", What: "the options were not checked: " + err.Error(), Remedy: "try again"}}
	}
	return findings
}

// examine returns an error only for a failure that may pass, such as a time-out.
func examine(ctx context.Context, spec service.Spec, from *describer) ([]service.Finding, error) {
	a := spec.Agent
	var d Description
	err := checkPurpose(a)
	if err == nil {
		err = checkTarget(ctx, a)
	}
	if err == nil {
		d, err = from.describe(ctx, a)
	}
	switch refused, is := errors.AsType[unusable](err); {
	case is:
		return []service.Finding{service.Finding(refused)}, nil
	case err != nil:
		return nil, err
	case d.promotes:
		what := a.Type + " is a promotable agent, which needs Pacemaker to choose its primary"
		return []service.Finding{refusal("name", what, insteadOfPromotable(a))}, nil
	}
	findings := append(d.checkOptions(a), knownRisks(a)...)
	if len(d.tools) > 0 {
		findings = append(findings, service.Finding{
			Key:    "name",
			What:   fmt.Sprintf("%s may call Pacemaker's %s, which solevip does not provide", a.Type, strings.Join(d.tools, ", ")),
			Remedy: "try a switchover before you rely on it",
		})
	}
	if given := spec.Timing.Stop; given > 0 && given < d.Stop {
		findings = append(findings, service.Finding{
			What:   fmt.Sprintf("stop_timeout is %v, but %s may need %v; a stop that times out can get the node fenced", given, a.Type, d.Stop),
			Remedy: "raise stop_timeout, or leave it out",
		})
	}
	return findings, nil
}

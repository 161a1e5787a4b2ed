package tasks

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Filled is a status with verdicts and problems, also if its daemon is too old to give them. No such
// verdict is ready, since that daemon does not report what a take-over needs.
func Filled(s api.Status) api.Status {
	s.Groups = slices.Clone(s.Groups)
	for i, g := range s.Groups {
		if g.Verdict.State == "" {
			s.Groups[i].Verdict = olderVerdict(s, g)
		}
	}
	if s.Problems == nil {
		for _, text := range s.Warnings {
			s.Problems = append(s.Problems, api.Problem{Code: problem.Other, What: s.Brief(text), ReportedBy: s.Node})
		}
		// The warning of a blocked group has no code, but it is the task for that group's suspect.
		s.Problems = slices.DeleteFunc(Complete(s), func(p api.Problem) bool {
			return p.Code == problem.NodeSilent && len(BlockedBy(s, p.Node)) > 0
		})
	}
	return s
}

// olderVerdict is what the fields of an older daemon prove. A cause that is among its warnings has no
// remedy, so that it does not become a second task.
func olderVerdict(s api.Status, g api.Group) api.Verdict {
	unknown := func(upOn, what string) api.Verdict {
		return api.Verdict{State: api.StateUnknown, UpOn: upOn, Cause: api.Problem{Code: problem.Other, What: what}}
	}
	switch {
	case g.Unknown():
		return unknown("", s.Node+" receives no VRRP adverts for the group; check on a member")
	case g.Protection != "vrrp" && !s.Quorum:
		return unknown("", s.Node+" has no quorum")
	case g.Held:
		return unknown(g.Holder, "the daemon on "+s.Node+" is too old to report whether a failover is possible")
	}
	v := api.Verdict{State: api.StateDown, Cause: api.Problem{Code: problem.Other, Group: g.Name, What: whyNotHeld(s, g)}}
	if g.Blocked == "" {
		v.Cause.Remedy, v.Cause.Command = "if this persists, run on each member", problem.Solevip("doctor")
	}
	return v
}

func whyNotHeld(s api.Status, g api.Group) string {
	may := g.Suspect + " may still have the VIP"
	failure, failed := s.LastFailed(g.Suspect)
	switch fencer := FencerOf(s, g.Suspect); {
	case g.Suspect != "" && s.Maintenance != nil:
		return may + ", and is not fenced during the maintenance"
	case g.Blocked != "" && failed:
		return fmt.Sprintf("%s is not confirmed powered off (%s)", g.Suspect, failure.Cause())
	case g.Suspect != "" && fencer != "":
		return fencer + " is fencing " + g.Suspect
	case g.Suspect != "":
		return may
	case g.Holder != "":
		return g.Holder + " holds the lease, but has not brought up the VIP"
	case g.Role == "arbiter" || g.Reason == "":
		return "no member has taken over"
	}
	return "no member has taken over (on " + s.Node + ": " + g.Reason + ")"
}

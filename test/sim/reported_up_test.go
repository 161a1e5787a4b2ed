package sim

import "github.com/solevip/solevip/arbiter"

// checkReportedUp fails if a renewal reports a group as up that its holder has not brought up. The
// status and the end of a switchover rely on that report.
func (a *Audit) checkReportedUp(c arbiter.Command, before, after arbiter.Record) {
	renewal, is := c.(arbiter.Renew)
	if !is {
		return
	}
	for _, group := range after.HeldBy(renewal.Boot) {
		held := lease{renewal.Boot, epochOf{group, after.Groups[group].Epoch}}
		if after.Up(group) && !before.Up(group) && !a.permits[held] {
			a.w.fail("green", "%v reports %s as up at epoch %d, before its VIP is", renewal.Boot, group, held.epoch)
		}
	}
}

var reportedUpMistakes = []mistake{
	{name: "a group counts as up from its take", in: under(fenced, withDeposals), edits: []edit{
		{"arbiter/claim/session.go", "if len(taken) > 0 {", "if len(taken) > 0 && !planted {"},
	}},
}

package examine

import (
	"context"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/internal/host/autoupdate"
	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/internal/problem"
)

// checkUpdates warns of automatic updates that bypass the drain lock, which needs a ledger.
func (e *hostExam) checkUpdates(ctx context.Context) (out []doctor.Finding) {
	const about = "automatic updates"
	if !e.conf.Protected() || !systemctl.Booted() {
		return nil
	}
	var kinds []string
	for _, g := range ownGroups(e.conf, e.node) {
		if g.Database != nil {
			kinds = append(kinds, g.Database.Kind)
		}
	}
	output := func(program string, args ...string) (string, error) { return commandOutput(ctx, program, args...) }
	risks, err := autoupdate.Risks(e.machine.Files, output, kinds)
	if err != nil {
		out = append(out, doctor.Finding{Level: doctor.Unknown, Code: problem.NotChecked, About: about, What: err.Error()})
	}
	for _, r := range risks {
		out = append(out, doctor.Of(doctor.Warning, about, api.Problem{
			Code: problem.AutomaticUpdates, Node: e.node, RunOn: e.node,
			Command: problem.Command("systemctl", "disable", "--now", r.Timer),
			What:    r.Program + " may " + strings.Join(r.Effects, ", or ") + ", without waiting for the other nodes",
			Remedy:  `install solevip-update.timer as "Automatic updates" in docs/operation.md shows, and then`,
		}))
	}
	return out
}

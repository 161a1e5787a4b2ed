package mysqlbase

import (
	"context"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/internal/problem"
)

// Unit is the server's service.
func (h *Host) Unit() unit.Unit { return unit.Named(h.o.Unit) }

// StartUnit starts the service, and returns when the server listens or has ended.
func (h *Host) StartUnit(ctx context.Context) error {
	// Starts that "db role" refused count against the unit's limit. If this fails, so does the start.
	_ = tool.Control(ctx, "systemctl", "reset-failed", h.o.Unit)
	if err := h.Unit().MayStart(); err != nil {
		return err
	}
	if err := tool.Control(ctx, "systemctl", "start", h.o.Unit); err != nil {
		return err
	}
	return h.ComesUp(ctx) // a start that its condition skipped is no error to systemctl
}

// socketUnit is the unit by which systemd may listen for the server, and start it for any client.
func (h *Host) socketUnit() string { return strings.TrimSuffix(h.o.Unit, ".service") + ".socket" }

// DisableSocket is the step that ends socket activation, where it is on. The running server keeps
// its sockets and its clients.
func (h *Host) DisableSocket(ctx context.Context) []database.Step {
	socket := h.socketUnit()
	is := func(what string) bool { return tool.Control(ctx, "systemctl", what, "--quiet", socket) == nil }
	if h.o.Control != "" || !is("is-active") && !is("is-enabled") {
		return nil
	}
	return []database.Step{{
		Text: "disable " + socket + ": socket activation would let any client start a server that must stay stopped",
		Do:   func(ctx context.Context) error { return tool.Control(ctx, "systemctl", "disable", "--now", socket) },
	}}
}

// UnitProblems reports what keeps solevip from deciding when the server runs.
func (h *Host) UnitProblems() []database.Problem {
	if h.o.Control != "" {
		return nil
	}
	problems := h.Unit().Outdated(h.Unit().DropIn())
	if unit.StartsAtBoot(h.socketUnit()) {
		problems = append(problems, database.Problem{
			Code:    problem.DatabaseUnit,
			Text:    h.socketUnit() + " is enabled: any client starts the server, even when it must stay stopped",
			Command: problem.Command("systemctl", "disable", "--now", h.socketUnit()),
		})
	}
	return problems
}

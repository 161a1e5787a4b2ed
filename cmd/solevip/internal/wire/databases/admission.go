package databases

import (
	"context"
	"log/slog"
	"time"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/vip"
)

// Refuse returns the function that ends the connections at a group's addresses, to the port of a
// database. That is the group's own, or the one that it reads.
func Refuse(kernel *vip.Kernel, group string, db *config.Database) func() error {
	if db.RefuseDuringMove {
		return func() error { return kernel.Refuse(group, db.Port) }
	}
	return kernel.ServerPort(group, db.Port).Disconnect
}

// setAdmission chooses what happens to new connections in a planned move.
func setAdmission(o *daemon.Database, g config.Group, kernel *vip.Kernel, log *slog.Logger) {
	if o.Refuse = Refuse(kernel, g.Name, g.Database); !g.Database.RefuseDuringMove {
		o.Admission = admission{
			port: kernel.ServerPort(g.Name, g.Database.Port), log: log.With("group", g.Name),
			exceptLocal: g.Hooks.Demote.Path != "", // that hook runs before Refuse, and may connect to the VIP
		}
	}
}

// admission stops one group's new connections in the kernel.
type admission struct {
	port        vip.ServerPort
	exceptLocal bool
	log         *slog.Logger
}

// A suspension waits up to loginTime for logins, and checks them every loginPoll.
const loginTime, loginPoll = 250 * time.Millisecond, 10 * time.Millisecond

func (a admission) Suspend(ctx context.Context) {
	a.suspend(vip.Suspension{ExceptLocal: a.exceptLocal})
	ctx, cancel := context.WithTimeout(ctx, loginTime)
	defer cancel()
	for ctx.Err() == nil && a.port.LoggingIn() {
		sleep.For(ctx, loginPoll)
	}
}

func (a admission) Close() { a.suspend(vip.Suspension{ExceptLocal: a.exceptLocal, NodePort: true}) }

func (a admission) suspend(s vip.Suspension) {
	if err := a.port.Suspend(s); err != nil {
		a.log.Warn("could not make new connections wait; the server may refuse their logins", "error", err)
	}
}

func (a admission) Resume() {
	if err := a.port.Resume(); err != nil {
		a.log.Warn("clients that waited to connect may need another second", "error", err)
	}
}

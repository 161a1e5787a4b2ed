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

// setAdmission chooses what happens to new connections in a planned move.
func setAdmission(o *daemon.Database, g config.Group, kernel *vip.Kernel, log *slog.Logger) {
	if g.Database.RefuseDuringMove {
		o.Refuse = func() error { return kernel.Refuse(g.Name, g.Database.Port) }
		return
	}
	port := kernel.ServerPort(g.Name, g.Database.Port)
	o.Refuse = port.Disconnect
	// The demote hook runs before Refuse, and may connect to the group's addresses.
	o.Admission = admission{port: port, exceptLocal: g.Hooks.Demote.Path != "", log: log.With("group", g.Name)}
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

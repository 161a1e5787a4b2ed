package databases

import (
	"context"
	"log/slog"
	"time"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/vip"
)

// setAdmission chooses what happens to new connections in a planned move.
func setAdmission(o *daemon.Database, g config.Group, kernel *vip.Kernel, log *slog.Logger) {
	o.Admission, o.Refuse = admissionOf(g, g.Database, kernel, log)
}

// RefuseReaders returns the function that ends the connections of a group that reads a database.
// That server keeps running, so logins that have begun can end first.
func RefuseReaders(g config.Group, read *config.Database, kernel *vip.Kernel, log *slog.Logger) func() error {
	a, refuse := admissionOf(g, read, kernel, log)
	return func() error {
		if a != nil {
			a.Suspend(context.Background())
		}
		return refuse()
	}
}

// admissionOf returns no admission if new connections are refused instead.
func admissionOf(g config.Group, db *config.Database, kernel *vip.Kernel, log *slog.Logger) (_ database.Admission, refuse func() error) {
	if db.RefuseDuringMove {
		return nil, func() error { return kernel.Refuse(g.Name, db.Port) }
	}
	port := kernel.ServerPort(g.Name, db.Port)
	// The demote hook runs before the connections are reset, and may connect to the VIP.
	return admission{port: port, exceptLocal: g.Hooks.Demote.Path != "", log: log.With("group", g.Name)}, port.Disconnect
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

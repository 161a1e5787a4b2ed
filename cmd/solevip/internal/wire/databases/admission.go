package databases

import (
	"context"
	"log/slog"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database/admission"
	"github.com/solevip/solevip/vip"
)

// setAdmission chooses what happens to new connections in a planned move. The options have their server.
func setAdmission(o *daemon.Database, g config.Group, kernel *vip.Kernel, log *slog.Logger) {
	if g.Database.RefuseDuringMove {
		o.Refuse = func() error { return kernel.Refuse(g.Name, g.Database.Port) }
		return
	}
	port := portOf(g, g.Database, kernel)
	port.how.Queue = true
	o.Admission, o.Refuse = admission.New(port, o.Server, log.With("group", g.Name)), port.Disconnect
}

// RefuseReaders returns the function that ends the connections of a group that reads a database.
// That server keeps running, so logins that have begun can end first.
func RefuseReaders(g config.Group, read *config.Database, kernel *vip.Kernel, log *slog.Logger) func() error {
	if read.RefuseDuringMove {
		return func() error { return kernel.Refuse(g.Name, read.Port) }
	}
	port := portOf(g, read, kernel)
	a := admission.New(port, nil, log.With("group", g.Name))
	return func() error {
		a.Suspend(context.Background())
		return port.Disconnect()
	}
}

func portOf(g config.Group, db *config.Database, kernel *vip.Kernel) serverPort {
	// The demote hook runs before the connections are reset, and may connect to the VIP.
	return serverPort{kernel.ServerPort(g.Name, db.Port), vip.Suspension{ExceptLocal: g.Hooks.Demote.Path != ""}}
}

// serverPort is the kernel as the admission needs it.
type serverPort struct {
	vip.ServerPort
	how vip.Suspension
}

func (p serverPort) Suspend(nodePort bool) error {
	p.how.NodePort = nodePort
	return p.ServerPort.Suspend(p.how)
}

func (p serverPort) Newcomers() (all []admission.Newcomer) {
	for _, c := range p.ServerPort.Newcomers() {
		all = append(all, admission.Newcomer(c))
	}
	return all
}

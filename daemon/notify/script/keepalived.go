package script

import (
	"context"
	"errors"
	"strconv"

	"github.com/solevip/solevip/daemon/notify"
)

// KeepalivedOptions are keepalived's notify_* scripts of one instance or sync group. Those without a path aren't run.
type KeepalivedOptions struct {
	Master, Backup, Fault, Stop Program // run with their own arguments
	Any                         Program // keepalived's notify: INSTANCE or GROUP, name, state and priority are added
	// Group: they are a sync group's, and not an instance's.
	Group bool
	// Name is what keepalived calls the instance or group; "" is the instance's own name, or the group's.
	Name string
}

// Keepalived runs programs as keepalived does: the one for the new state, then the one for every state.
type Keepalived struct {
	k KeepalivedOptions
	o Options
}

// NewKeepalived runs the scripts of a keepalived instance or sync group.
func NewKeepalived(k KeepalivedOptions, o Options) *Keepalived { return &Keepalived{k, o} }

// Name is the paths of the programs.
func (k *Keepalived) Name() string {
	name := "keepalived's scripts"
	for _, p := range []Program{k.k.Master, k.k.Backup, k.k.Fault, k.k.Stop, k.k.Any} {
		if p.Path != "" {
			name += " " + p.Path
		}
	}
	return name
}

// Wants is true for events that keepalived notifies of.
func (k *Keepalived) Wants(e notify.Event) bool { return e.KeepalivedState() != "" }

// Deliver runs the programs for each event. They also find what solevip's own scripts do in their environment: the
// epoch above all.
func (k *Keepalived) Deliver(ctx context.Context, events []notify.Event, missed int) error {
	var errs []error
	for _, e := range events {
		for _, p := range k.programs(e) {
			errs = append(errs, k.o.run(ctx, p, environ(e, missed)))
		}
	}
	return errors.Join(errs...)
}

// programs are what is to be run for an event.
func (k *Keepalived) programs(e notify.Event) []Program {
	state := e.KeepalivedState()
	var out []Program
	if p := map[string]Program{"MASTER": k.k.Master, "BACKUP": k.k.Backup, "FAULT": k.k.Fault, "STOP": k.k.Stop}[state]; p.Path != "" {
		out = append(out, p)
	}
	if k.k.Any.Path != "" {
		kind, name, priority := k.subject(e)
		out = append(out, Program{k.k.Any.Path, append(append([]string{}, k.k.Any.Args...), kind, name, state, strconv.Itoa(priority))})
	}
	return out
}

// subject is what keepalived would say the state is of. A sync group has no priority: it says 0.
func (k *Keepalived) subject(e notify.Event) (kind, name string, priority int) {
	if k.k.Group {
		if k.k.Name == "" {
			return "GROUP", e.Group, 0
		}
		return "GROUP", k.k.Name, 0
	}
	name = k.k.Name
	for i, in := range e.Instances {
		if in.Name == name || i == 0 {
			priority = in.Priority
		}
		if name == "" {
			name = in.Name
		}
	}
	if name == "" {
		name = e.Group
	}
	return "INSTANCE", name, priority
}

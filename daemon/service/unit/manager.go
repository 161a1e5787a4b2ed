// Package unit runs a systemd unit as an item of a group's services.
//
// Each listed unit gets a drop-in, by which it starts only while a file exists: its gate. The gate
// is open from an item's Start to its Stop. The package does not decide when a unit runs, and it
// never enables or disables one.
package unit

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/internal/service"
)

// Options are those of a [Manager].
type Options struct {
	RunDir string   // absolute
	Units  []string // all that this node may run, with their suffixes
	Log    *slog.Logger
}

// Manager keeps the drop-ins of one daemon.
type Manager struct {
	o       Options
	gates   gates
	syncing chan struct{} // a lock
	unread  bool          // systemd has not read a change yet; protected by syncing
}

// NewManager does no I/O.
func NewManager(o Options) *Manager {
	if o.Log == nil {
		o.Log = slog.Default()
	}
	return &Manager{o: o, gates: gates{o.RunDir}, syncing: make(chan struct{}, 1)}
}

// Item is a [service.Factory].
func (m *Manager) Item(env service.Env, spec service.Spec) service.Item {
	return &item{m: m, env: env, name: spec.Name}
}

// Sync writes the drop-ins of the listed units, and removes this daemon's other ones. Without either
// it runs no program. It may take seconds, so a lease must not wait for it. Items work meanwhile,
// and after an error.
func (m *Manager) Sync(ctx context.Context) error {
	if !systemctl.Booted() {
		return nil
	}
	select {
	case m.syncing <- struct{}{}:
		defer func() { <-m.syncing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	var errs []error
	if len(m.o.Units) > 0 {
		errs = append(errs, m.gates.closeAtStart())
	}
	var listed []string
	for _, name := range m.o.Units {
		if CheckName(name) != nil {
			continue
		}
		s, err := resolve(ctx, name)
		if err != nil {
			return err
		}
		if slices.Contains(listed, s.id()) { // by another name
			continue
		}
		listed = append(listed, s.id())
		if s.offLimits(ctx).Refuses {
			continue
		}
		changed, err := m.install(s.id(), name)
		m.unread = m.unread || changed || err == nil && s.loaded() && !s.gated()
		errs = append(errs, err)
	}
	for _, d := range readDropIns() {
		if d.uses(m.gates) && !slices.Contains(listed, d.unit) {
			removed, err := m.uninstall(ctx, d)
			m.unread = m.unread || removed
			errs = append(errs, err)
		}
	}
	if m.unread {
		_, err := systemctl.Run(ctx, "daemon-reload")
		m.unread = err != nil
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// install also serves a unit that is missing, so that its package can't start it later.
func (m *Manager) install(id, name string) (changed bool, err error) {
	if err := errors.Join(m.gates.check(), m.checkOwner(id)); err != nil {
		return false, fmt.Errorf("drop-in of %s: %w", id, err)
	}
	text := dropInText(m.gates, id, name)
	changed, errEtc := dropIn{persistentDir, id, text}.write()
	if errEtc == nil {
		return changed, nil
	}
	if changed, err = (dropIn{runtimeDir, id, text}).write(); err != nil {
		return false, fmt.Errorf("drop-in of %s: %w", id, errEtc)
	}
	if changed {
		m.o.Log.Warn("the unit's drop-in lasts only until the next boot, so the unit must not be enabled", "unit", id, "error", errEtc)
	}
	return changed, nil
}

// uninstall spares a unit that was started here and still runs. Its Stop calls Sync again.
func (m *Manager) uninstall(ctx context.Context, d dropIn) (removed bool, err error) {
	s, err := showOne(ctx, d.unit)
	if err != nil || m.gates.isOpen(d.unit) && !s.idle() {
		return false, err
	}
	if err := errors.Join(m.gates.close(d.unit), d.remove()); err != nil {
		return false, err
	}
	if s.enabled() && s.id() == d.unit {
		m.o.Log.Warn("the unit is no longer in services, and is enabled: it starts at the next boot, whichever node holds the group",
			"unit", d.unit, "hint", "systemctl disable "+d.unit)
	}
	return true, nil
}

// checkOwner refuses a unit that has the drop-in of another daemon.
func (m *Manager) checkOwner(id string) error {
	for _, dir := range unitDirs {
		if d, found := readDropIn(dir, id); found && d.hasGate() && !d.uses(m.gates) {
			return fmt.Errorf("a daemon with another run directory controls it; if that daemon is gone, remove %s", d.path())
		}
	}
	return nil
}

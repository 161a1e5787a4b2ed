package operator

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/rundir"
)

// SoftReboots notices a restart of user space during a drain's command. The ledger knows only the
// kernel's boot id, which such a restart keeps, as it keeps the run directory.
type SoftReboots struct {
	// Userspace identifies this start of user space, or returns "" if that is unknown. It may be nil.
	Userspace func(context.Context) string
	// Marker has the serial of the state in which the command began, and the identity at that time.
	Marker rundir.Marker
}

// noteStart remembers the start of user space in which the command runs.
func (r SoftReboots) noteStart(ctx context.Context, running uint64) error {
	if r.Userspace == nil {
		return nil
	}
	if id := r.Userspace(ctx); id != "" {
		return r.Marker.Write(fmt.Sprintf("%d %q", running, id))
	}
	return r.Marker.Remove()
}

// hasRebooted needs proof of another start. It notes the present one if none is known, as when the
// command has upgraded an older daemon.
func (r SoftReboots) hasRebooted(ctx context.Context, own arbiter.Drain) (bool, error) {
	running := own.Serial
	if own.State == arbiter.DrainRebooting {
		running--
	}
	text, _ := r.Marker.Read()
	var serial uint64
	var was string
	if _, err := fmt.Sscanf(text, "%d %q", &serial, &was); err != nil || serial != running || r.Userspace == nil {
		return false, r.noteStart(ctx, running)
	}
	is := r.Userspace(ctx)
	return is != "" && is != was, nil
}

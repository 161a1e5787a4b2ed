package runner

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/internal/service"
)

// Inspection says whether the list ran when the holder last saw it during a maintenance. It outlasts
// the stop of the list, because a group that an operator has stopped must start nowhere else.
type Inspection rundir.Inspection

// note takes the newest look at a started item into account. An operator's stop can't be told
// from a crash, and one that is under way can't be told from a restart. All of them count.
func (in *Inspection) note(epoch uint64, l list, e *entry) {
	switch {
	case needed(e) && !e.startFailed && e.known != "" && e.known != service.Running:
		*in = Inspection{Epoch: epoch, Stopped: true}
	case !slices.ContainsFunc(l, func(e *entry) bool { return needed(e) && e.started && e.known != service.Running }):
		*in = Inspection{Epoch: epoch}
	}
}

// These limit all looks before a stop. The second applies when a database or a hook must be demoted
// after the loss of the lease.
const (
	inspectTime        = 10 * time.Second
	hurriedInspectTime = 500 * time.Millisecond
)

// refresh finds what an operator has stopped or started since the watcher's last round. It must come
// before the first stop, because that may take other items with it.
func (in *Inspection) refresh(ctx context.Context, epoch uint64, l list, p phase, hurried bool) {
	limit := inspectTime
	if hurried {
		limit = hurriedInspectTime
	}
	ctx, cancel := withLimit(ctx, limit)
	defer cancel()
	disturbed := func(e *entry) bool { return needed(e) && (!e.started || e.dead || e.stopFailed) }
	if p != up && slices.ContainsFunc(l, disturbed) {
		// This node may have stopped an item itself, so only a list that runs completely proves anything.
		down := func(e *entry) bool {
			return needed(e) && (!e.started || e.inspect(ctx, service.Running) != service.Running)
		}
		if !slices.ContainsFunc(l, down) {
			*in = Inspection{Epoch: epoch}
		}
		return
	}
	for _, e := range slices.Backward(l.items()) {
		// A dead item has been counted, unless this move has just cancelled its start.
		if e.started && (e.inspect(ctx, service.Running) == service.Running || !e.dead) {
			in.note(epoch, l, e)
		}
	}
}

package daemon

import (
	"context"
	"log/slog"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/internal/conflict"
	"github.com/solevip/solevip/daemon/internal/kernelq"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/rundir"
)

// workers are the queues that work for the loop, each in the order in which it was asked.
type workers struct {
	// Announcements have a queue of their own, because a burst for a thousand addresses must not
	// delay an Unbind. Both queues are nil on an arbiter.
	kernel, announcer *kernelq.Queue
	prober            *conflict.Prober // nil if the kernel can't probe for address conflicts
	files             *rundir.Writer   // nil without a run directory
}

func newWorkers(o Options, survey func()) workers {
	log := o.Log.With("component", "daemon")
	var w workers
	if o.Neighbours != nil {
		w.prober = conflict.NewProber(o.Neighbours, log)
	}
	if o.Kernel != nil {
		w.kernel, w.announcer = kernelq.New(o.Kernel, log, survey), kernelq.New(o.Kernel, log, nil)
	}
	if o.RunDir != "" {
		w.files = rundir.NewWriter(o.RunDir, log)
	}
	return w
}

func (w workers) start(b *mailbox.Mailbox, groups int) {
	if w.kernel != nil {
		b.Go(w.kernel.Run)
		b.Go(w.announcer.Run)
		b.Go(func(ctx context.Context) { w.kernel.Watch(ctx, groups) })
	}
	if w.prober != nil {
		b.Go(w.prober.Run)
	}
	if w.files != nil {
		b.Go(w.files.Run)
	}
}

// surveying returns the function that the kernel's queue calls to survey the network. It delivers
// only a result that has findings, or that ends earlier ones.
func surveying(k Kernel, log *slog.Logger, deliver func(moved []string, unreachable map[string][]api.Problem)) func() {
	hadUnreachable := false
	return func() {
		moved, unreachable, err := k.Survey()
		if err != nil {
			log.Warn("can't check whether clients can reach the VIPs", "error", err)
			return
		}
		if len(moved)+len(unreachable) > 0 || hadUnreachable {
			deliver(moved, unreachable)
		}
		hadUnreachable = len(unreachable) > 0
	}
}

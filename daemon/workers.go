package daemon

import (
	"context"

	"github.com/solevip/solevip/daemon/internal/kernelq"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/neighbour"
	"github.com/solevip/solevip/daemon/internal/rundir"
)

// workers do beside the loop what it asks for, each in the order in which it was asked.
type workers struct {
	// kernel does what is asked of the kernel, and announcer what is told to neighbours: a burst to
	// a thousand addresses must not delay an Unbind. Both are nil on an arbiter.
	kernel, announcer *kernelq.Queue
	prober            *neighbour.Prober // nil where nobody can ask who else has the addresses
	files             *rundir.Writer    // nil without a run directory
}

func newWorkers(o Options, survey func()) workers {
	log := o.Log.With("component", "daemon")
	var w workers
	if n, can := o.Kernel.(Neighbours); can {
		w.prober = neighbour.NewProber(n, log)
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

package daemon

// workers do beside the loop what it asks for, each in the order in which it was asked.
type workers struct {
	// kernel does what is asked of the kernel, and announcer what is told to neighbours: a burst to
	// a thousand addresses must not delay an Unbind. Both are nil on an arbiter.
	kernel, announcer *kernelWorker
	inquirer          *inquirer   // nil where nobody can ask who else has the addresses
	files             *fileWriter // nil without a run directory
}

func newWorkers(o Options) workers {
	log := o.Log.With("component", "daemon")
	w := workers{inquirer: newInquirer(o)}
	if o.Kernel != nil {
		w.kernel, w.announcer = newKernelWorker(o.Kernel, log), newKernelWorker(o.Kernel, log)
		w.kernel.groups = len(o.Groups)
	}
	if o.RunDir != "" {
		w.files = newFileWriter(o.RunDir, log)
	}
	return w
}

func (w workers) start(b *background) {
	if w.kernel != nil {
		b.task(w.kernel.run)
		b.task(w.announcer.run)
		b.task(w.kernel.watch)
	}
	if w.inquirer != nil {
		b.task(w.inquirer.run)
	}
	if w.files != nil {
		b.task(w.files.run)
	}
}

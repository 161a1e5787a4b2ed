// Package director runs a node's virtual servers: it checks the real servers, and keeps the
// kernel's table and sync threads as package balance plans them.
//
// It stands beside the daemon, which reports the groups it holds and reads the status. Neither
// call waits for the kernel, a check or a program, so nothing here can delay a lease.
package director

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/balance"
	"github.com/solevip/solevip/internal/problem"
)

// Kernel is IPVS, as package ipvs offers it.
type Kernel interface {
	Read([]balance.Key) (balance.Table, error)
	Apply(balance.Change) error
	Syncing() (map[balance.SyncRole]balance.Sync, error)
	StartSync(balance.SyncRole, balance.Sync) error
	StopSync(balance.SyncRole) error
	BackupOnly() bool
}

// Options are what a director is made of. It owns the servers from [Start] on.
type Options struct {
	Servers  []*balance.VirtualServer
	Checks   []Check
	Programs []Program
	Sync     *balance.Sync // nil: connections are not synchronised
	Kernel   Kernel
	File     string // keeps the state for the next process of the same Boot
	Boot     string
	Clock    func() time.Duration     // goes on across processes
	Alarm    func(group, text string) // must not block
	Log      *slog.Logger
}

// Director is the virtual servers at work.
type Director struct {
	o       Options
	cancel  context.CancelFunc
	tasks   sync.WaitGroup
	wake    chan struct{}
	answers chan func() // from checks, to be run by the loop
	shown   atomic.Pointer[snapshot]

	mu   sync.Mutex
	held map[string]bool // has an entry for each group with virtual servers

	// These belong to the loop.
	planner  *balance.Planner
	file     stateFile
	threads  syncThreads
	programs *programs
	running  map[*Check]context.CancelFunc
	events   []balance.Event // to report once the table has been changed
	failure  string          // of the last pass
}

type snapshot struct {
	servers  []api.VirtualServer
	problems []api.Problem
}

// refreshPause is how often the table is read when nothing happens. The kernel updates its
// counters at the same pace.
const refreshPause = 2 * time.Second

// Start runs a director until [Director.Close]. At a first start it returns when the services
// exist, so that no address comes up before them. After a reload it returns at once, because a
// lease is running.
func Start(o Options) *Director {
	ctx, cancel := context.WithCancel(context.Background())
	d := &Director{
		o: o, cancel: cancel, wake: make(chan struct{}, 1), answers: make(chan func(), 2*len(o.Checks)),
		held: map[string]bool{}, running: map[*Check]context.CancelFunc{},
		file: stateFile{path: o.File}, programs: startPrograms(o.Programs, o.Log),
	}
	former, err := d.file.read(o.Boot)
	if err != nil {
		o.Log.Warn("can't read the previous state; virtual servers that are no longer configured stay in the kernel, see ipvsadm -Ln", "error", err)
	}
	for _, v := range o.Servers {
		if v.Group != "" {
			d.held[v.Group] = former.Held[v.Group]
		}
	}
	d.planner, d.events = balance.NewPlanner(o.Servers, former.Memory)
	d.threads = syncThreads{kernel: o.Kernel, log: o.Log, want: o.Sync, owned: former.Syncs || o.Sync != nil}
	d.shown.Store(&snapshot{servers: d.planner.Status(nil, d.held)})
	if len(former.Owned) == 0 {
		d.pass(ctx)
	}
	d.tasks.Go(func() { d.loop(ctx) })
	return d
}

// SetHeld records whether a group's addresses are up on this node.
func (d *Director) SetHeld(group string, held bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if was, concerned := d.held[group]; !concerned || was == held {
		return
	}
	d.held[group] = held
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// Status returns the virtual servers as of the last pass. The caller must not change them.
func (d *Director) Status() []api.VirtualServer { return d.shown.Load().servers }

// Problems returns what an operator should look at.
func (d *Director) Problems() []api.Problem { return slices.Clone(d.shown.Load().problems) }

func (d *Director) loop(ctx context.Context) {
	tick := time.NewTicker(refreshPause)
	defer tick.Stop()
	for {
		d.pass(ctx)
		select {
		case record := <-d.answers:
			record()
			for range len(d.answers) {
				(<-d.answers)()
			}
		case <-d.wake:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// pass brings the kernel up to date. What fails is tried again by the next one.
func (d *Director) pass(ctx context.Context) {
	d.mu.Lock()
	held := maps.Clone(d.held)
	d.mu.Unlock()
	errSync := d.threads.follow(d.o.Clock(), balance.SyncRoles(d.o.Servers, held))
	table, errs := d.updateTable(held)
	d.scheduleChecks(ctx, held)
	d.reportEvents(held)
	problems := d.planner.Problems()
	if d.reportFailure(append(errs, errSync)); d.failure != "" {
		problems = append(problems, api.Problem{Code: problem.BalancingFailed, What: d.failure})
	}
	d.shown.Store(&snapshot{d.planner.Status(table, held), problems})
}

// updateTable returns the table as it is afterwards. The state is saved first, so that a crash
// leaves no service in the kernel that the next process doesn't know.
func (d *Director) updateTable(held map[string]bool) (balance.Table, []error) {
	table, err := d.o.Kernel.Read(d.planner.Keys())
	if err != nil {
		return nil, []error{err}
	}
	changes := d.planner.Plan(d.o.Clock(), table)
	errSave := d.file.write(state{Boot: d.o.Boot, Held: held, Syncs: d.threads.owned, Memory: d.planner.Memory()})
	var errs []error
	for _, c := range changes {
		errs = append(errs, d.apply(c))
	}
	if len(changes) > 0 {
		table, err = d.o.Kernel.Read(d.planner.Keys())
	}
	return table, append(errs, err, errSave)
}

func (d *Director) apply(c balance.Change) error {
	err := d.o.Kernel.Apply(c)
	if err == nil {
		d.o.Log.Info("IPVS table changed", "change", c.String())
	}
	return err
}

// reportEvents logs and runs programs on every node. Only the holder raises alarms, so that
// operators get each one once.
func (d *Director) reportEvents(held map[string]bool) {
	for _, e := range d.events {
		d.programs.enqueue(e, false)
		if e.Up || e.Real == nil && e.Server.Starting() {
			d.o.Log.Info(e.String())
			continue
		}
		d.o.Log.Warn(e.String())
		if group := e.Server.Group; group == "" || held[group] {
			d.o.Alarm(group, e.String())
		}
	}
	d.events = nil
}

// reportFailure reports the first error, once. Those after it usually follow from it.
func (d *Director) reportFailure(errs []error) {
	text := ""
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		text = "load balancing: " + errs[i].Error()
	}
	if text != "" && text != d.failure {
		d.o.Log.Error(text)
		d.o.Alarm("", text)
	}
	d.failure = text
}

// Close ends the director. Without remove, the kernel goes on balancing for the next process.
func (d *Director) Close(remove bool) error {
	d.cancel()
	d.tasks.Wait()
	defer d.programs.close()
	if !remove {
		return nil
	}
	for _, v := range d.o.Servers {
		for _, e := range v.Stopping() {
			d.programs.enqueue(e, true)
		}
	}
	table, err := d.o.Kernel.Read(d.planner.Keys())
	for key := range table {
		err = errors.Join(err, d.apply(balance.Change{Verb: balance.RemoveService, Key: key}))
	}
	if err = errors.Join(err, d.threads.stop(d.o.Clock())); err != nil {
		return err
	}
	return d.file.write(state{})
}

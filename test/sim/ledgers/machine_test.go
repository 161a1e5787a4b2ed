package ledgers

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/problem"
)

// machine is a computer with its disk and its kernel.
type machine struct {
	w              *world
	name, cluster  string
	address        netip.Addr
	arbiter, votes bool
	tls            *cert.TLS // nil: the cluster is insecure

	on      bool
	boots   int
	starts  int      // of its daemon
	running *process // nil: none
	stopped int      // so many faults keep its daemon from being started
	dark    int      // so many faults keep its power off
	resets  int      // so many faults are ending its connections
	closed  []firewall
	disk    disk

	up      map[string]time.Duration // by group: until when its address answers
	serving map[string]bool          // by group: from the promote hook to the demote hook
}

func (m *machine) String() string { return m.name }

func (m *machine) boot() arbiter.Boot {
	return arbiter.Boot{Node: m.name, Kernel: fmt.Sprintf("k%d", m.boots), Incarnation: "i.1.d"}
}

// home has the state and run directories of the daemon that runs, or of the next one.
func (m *machine) home() string {
	return filepath.Join(m.w.dir, fmt.Sprintf("%s%d", m.name, m.starts))
}

func (m *machine) powerOn() {
	if m.on || m.dark > 0 || m.w.over {
		return
	}
	m.on, m.up, m.serving = true, map[string]time.Duration{}, map[string]bool{}
	m.boots++
	m.w.log("%s boots", m)
	m.w.must(os.RemoveAll(filepath.Join(m.home(), "run")))
	m.w.changed()
	m.start()
}

func (m *machine) powerOff() {
	m.on, m.up, m.serving = false, nil, nil
	m.kill()
	m.w.changed()
}

// restartPause is the unit's RestartSec.
const restartPause = 200 * time.Millisecond

// start is the service manager: it starts the daemon if it should run and doesn't.
func (m *machine) start() {
	switch {
	case !m.on || m.running != nil || m.stopped > 0 || m.w.over:
	case m.disk.hangs > 0 || m.disk.fails > 0:
		m.w.after(restartPause, m.start)
	default:
		m.running = newProcess(m)
		m.w.log("%s: the daemon starts", m)
		m.w.changed()
		go m.running.run()
	}
}

// kill ends the daemon at once. Its goroutines can't be ended, so they lose the network and keep
// their directories. The next daemon gets a copy of those, as they are now.
func (m *machine) kill() {
	p := m.running
	if p == nil {
		return
	}
	m.running = nil
	p.stop(errKilled)
	m.w.net.hangUp(p)
	m.starts++
	if !m.w.over {
		m.w.must(copyTree(p.home, m.home()))
	}
	m.w.changed()
	m.w.after(restartPause, m.start)
}

// copyTree skips temporary files that vanish meanwhile.
func copyTree(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, e fs.DirEntry, err error) error {
		var content []byte
		if err == nil && e.IsDir() {
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		}
		if err == nil {
			content, err = os.ReadFile(filepath.Join(from, name))
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return errors.Join(err, os.WriteFile(filepath.Join(to, name), content, 0o600))
	})
}

// holds reports whether a group's address answers here.
func (m *machine) holds(group string) bool { return m.w.now() < m.up[group] }

// disk is how long a machine's writes take.
type disk struct {
	hangs    int             // so many faults keep every write waiting
	fails    int             // so many faults make every write fail
	full     int             // so many faults leave no room for any write
	retries  int             // the same, until the last refused write has been repeated
	slow     []time.Duration // each adds about so much to every write
	hiccup   time.Duration   // the next write takes so much longer
	troubled int             // writes that are under way and were delayed by a fault
}

// soundWrite is the longest write of a sound disk.
const soundWrite = 4 * time.Millisecond

func (d *disk) sound() bool {
	return d.hangs == 0 && d.fails == 0 && d.retries == 0 && len(d.slow) == 0 && d.troubled == 0
}

// write is one write of Raft. A process that is killed meanwhile has written nothing.
func (p *process) write(do func() error) error {
	w, d := p.w, &p.disk
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.dead() {
		return errKilled
	}
	takes := between(w.noise, soundWrite/8, soundWrite) + d.hiccup
	for _, slow := range d.slow {
		takes += between(w.noise, slow/2, slow)
	}
	if takes > soundWrite || d.hangs > 0 {
		d.hiccup = 0
		d.troubled++
		w.changed()
		defer func() { d.troubled--; w.changed() }()
	}
	w.sleep(takes)
	for d.hangs > 0 && !p.dead() {
		w.sleep(10 * time.Millisecond)
	}
	if p.dead() {
		return errKilled
	}
	if d.fails > 0 {
		p.writeFailed = true
		return syscall.EIO
	}
	if d.full > 0 {
		return &fs.PathError{Op: "write", Path: "raft.db", Err: syscall.ENOSPC}
	}
	return do()
}

// kernel is a machine's addresses as a process reaches them. They go when their permit ends.
type kernel struct{ p *process }

// WatchesAll is false, so that the daemon also reconciles by the clock.
func (k kernel) WatchesAll() bool { return false }

// Survey finds nothing wrong with the network.
func (k kernel) Survey() ([]string, map[string][]problem.Problem, error) { return nil, nil, nil }

func (k kernel) Sweep(keep []string) (kept []string, err error) {
	err = k.p.do(func() {
		for _, group := range k.p.w.plan.groups {
			if slices.Contains(keep, group) && k.p.holds(group) {
				kept = append(kept, group)
			} else {
				delete(k.p.up, group)
			}
		}
	})
	return kept, err
}

func (k kernel) Bind(permits ...claim.Permit) (err error) {
	p := k.p
	killed := p.do(func() {
		for _, permit := range permits {
			if !permit.Valid(p.clock()) {
				err = errors.New("the permit ended")
				continue
			}
			p.w.audit.bound(p, permit.Group(), permit.Epoch())
			p.up[permit.Group()] = permit.Until() - uptime
		}
	})
	return errors.Join(killed, err)
}

func (k kernel) Unbind(groups ...string) error {
	return k.p.do(func() {
		for _, group := range groups {
			delete(k.p.up, group)
		}
	})
}

func (kernel) Reconcile() ([]string, error)              { return nil, nil }
func (kernel) Changed(context.Context) <-chan struct{}   { return nil }
func (kernel) Announce(context.Context, ...string) error { return nil }

// hookTime is how long each hook takes.
const hookTime = 20 * time.Millisecond

// hook starts or stops a group's service, which no permit ends.
func (p *process) hook(_ context.Context, _ hook.Hook, stage string, f hook.Facts) error {
	if stage == "promote" {
		p.do(func() {
			p.w.audit.promoted(p, f.Group)
			p.serving[f.Group] = true
		})
	}
	time.Sleep(hookTime)
	return p.do(func() {
		if stage == "demote" {
			delete(p.serving, f.Group)
		}
	})
}

// device is a member's power device as a process reaches it. It has a network of its own, and never
// fails: whoever decides to shoot does.
type device struct {
	p      *process
	target *machine
}

const (
	deviceTime = 10 * time.Millisecond // of each call
	// fenceTime is what a fence takes: a reading, the command, and two readings half a second apart.
	fenceTime = 4*deviceTime + 500*time.Millisecond
)

func (d device) Name() string { return "bmc " + d.target.name }

func (d device) Status(context.Context, fence.Shot) (state fence.PowerState, err error) {
	time.Sleep(deviceTime)
	err = d.p.do(func() {
		if state = fence.PowerOff; d.target.on {
			state = fence.PowerOn
		}
	})
	return state, err
}

// Off checks the right to shoot once it is connected, as the real devices do. Somebody switches the
// machine on again a little later.
func (d device) Off(_ context.Context, s fence.Shot) error {
	w := d.p.w
	time.Sleep(deviceTime)
	checked := w.now()
	if err := s.Allowed(); err != nil {
		return err
	}
	return d.p.do(func() {
		if d.target.on {
			w.audit.shot(d.p, d.target, s.Boot, checked)
			d.target.powerOff()
			w.after(fenceTime+w.plan.timing.TTL, d.target.powerOn)
		}
	})
}

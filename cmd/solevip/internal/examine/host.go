package examine

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/checks"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/fencing"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/fence/watchdog"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode"
	"github.com/solevip/solevip/vip"
)

// hostExam examines this host: its interfaces, kernel, disk, watchdog and unit. It changes nothing.
type hostExam struct {
	conf    config.Config
	node    string
	paths   app.Paths
	self    config.Node
	wants   doctor.Node
	machine doctor.Machine
	status  api.Status // the daemon's, if machine.Daemon
}

// requirements lists what the configuration needs from this host.
func (e *hostExam) requirements() doctor.Node {
	n := doctor.Node{Name: e.node, Member: e.self.Role == config.Member}
	if usesRaft(e.conf) {
		n.Address, n.Port = e.self.Address, e.conf.Cluster.Port
	}
	f, _ := e.conf.FencingOf(e.node)
	n.Fenced = slices.ContainsFunc(slices.Concat(f.Levels...), func(d config.Device) bool { return d.Webhook == nil })
	for _, g := range e.conf.Groups {
		if !g.MayHold(e.node) {
			continue
		}
		for _, in := range g.Instances {
			n.Rules = n.Rules || len(in.Rules) > 0
			for _, a := range in.All() {
				if a.Bind {
					n.Virtual = append(n.Virtual, doctor.Virtual{Address: a.Prefix.Addr(), Link: a.Interface[e.node], KeepPrefix: a.KeepPrefix, Above: in.VirtualMAC.Enabled})
				}
			}
		}
	}
	return n
}

// links lists the machine's interfaces, without their faults.
func links() []doctor.Link {
	var out []doctor.Link
	all, _ := net.Interfaces()
	for _, i := range all {
		l := doctor.Link{Name: i.Name, Index: i.Index}
		l.InfiniBand = len(i.HardwareAddr) == 20 // RFC 4391 section 9.1.1
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				l.Addresses = append(l.Addresses, p)
			}
		}
		out = append(out, l)
	}
	return out
}

// judgeLinks probes the interfaces that the node needs, as the daemon's checks would. It skips
// those of virtual MACs, which are down or missing on every backup.
func (e *hostExam) judgeLinks(ctx context.Context) {
	needed, own := map[string]config.TrackedLink{}, map[string]bool{}
	for _, g := range e.conf.Groups {
		if !g.MayHold(e.node) {
			continue
		}
		for _, l := range e.conf.TrackedLinks(g, e.node) {
			if !needed[l.Name].Adverts {
				needed[l.Name] = l
			}
		}
		for _, in := range g.Instances {
			own[in.VirtualMAC.Name] = true
		}
	}
	e.wants.Tracked = slices.Collect(maps.Keys(needed))
	for _, v := range e.wants.Virtual {
		if _, is := needed[v.Link]; is || own[v.Link] {
			continue
		}
		needed[v.Link] = config.TrackedLink{Name: v.Link}
		if !e.checksInterface(v.Link) {
			e.wants.Untracked = append(e.wants.Untracked, v.Link)
		}
	}
	for name, link := range needed {
		fault := checks.LinkProbe(link).Probe(ctx)
		if i := slices.IndexFunc(e.machine.Links, func(l doctor.Link) bool { return l.Name == name }); i >= 0 {
			e.machine.Links[i].Fault = fault
		} else {
			e.machine.Links = append(e.machine.Links, doctor.Link{Name: name, Fault: fault})
		}
	}
}

// checksInterface reports whether a check in the file looks at an interface of this node.
func (e *hostExam) checksInterface(name string) bool {
	return slices.ContainsFunc(e.conf.Groups, func(g config.Group) bool {
		return g.MayHold(e.node) && slices.ContainsFunc(g.Checks, func(c config.Check) bool {
			return c.Interface != nil && c.Interface.Name == name && c.On(e.node)
		})
	})
}

func (e *hostExam) checkMachine(context.Context) []doctor.Finding {
	var out []doctor.Finding
	for _, judge := range []func(doctor.Node) []doctor.Finding{
		e.machine.Addresses, e.machine.Settings, e.machine.Managers, e.machine.Platform, e.machine.PowerKey,
	} {
		out = append(out, judge(e.wants)...)
	}
	return slices.Concat(out, doctor.LoneBMC(fencing.OnlyByBMC(e.conf)))
}

func (e *hostExam) checkKernel(context.Context) []doctor.Finding {
	slew, err := daemon.Slew()
	out := []doctor.Finding{doctor.Clock(slew, vip.Slewed(slew), err)}
	if len(e.wants.NodePorts) > 0 {
		return append(out, doctor.Guard(vip.TryNodePort()))
	}
	if len(e.wants.Virtual) == 0 {
		return out
	}
	return append(out, doctor.Guard(vip.Try()))
}

func (e *hostExam) checkWatchdog(context.Context) []doctor.Finding {
	w := e.self.Watchdog
	if w == nil || e.machine.Daemon { // a running daemon has the device open, and reports on it
		return nil
	}
	return []doctor.Finding{doctor.Watchdog(w.Device, watchdog.New(w.Device, w.Timeout).Inspect())}
}

func (e *hostExam) checkDisk() []doctor.Finding {
	if len(e.conf.Cluster.Nodes) == 0 { // the file has a mistake
		return nil
	}
	dir := e.paths.StateDir
	for _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) && dir != filepath.Dir(dir); _, err = os.Stat(dir) {
		dir = filepath.Dir(dir) // the daemon makes it
	}
	found, err := raftnode.TryDisk(dir)
	d := doctor.Disk{Dir: dir, Free: found.Free, FewInodes: found.FewInodes, InMemory: found.InMemory, Err: err, Measured: found.Measured}
	d.Unwritable = slices.ContainsFunc([]error{syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EIO, syscall.ENOTDIR}, func(cause error) bool { return errors.Is(err, cause) })
	if !e.conf.Protected() && !d.Unwritable { // without a ledger the daemon writes next to nothing
		return nil
	}
	if t, err := raftnode.TimingFor(e.conf.Timing.TTL); err == nil && usesRaft(e.conf) {
		d.Commits, d.Slow = found.Commits, t.Stretched(e.conf.Timing.Heartbeat).Slow
	}
	return d.Judge()
}

func (e *hostExam) checkUnit(ctx context.Context) []doctor.Finding {
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return nil // another service manager
	}
	unit := "solevip.service"
	if _, sandboxed := perm.ArbiterOwning(e.paths.RunDir); sandboxed { // it has the alias only if it is enabled
		unit = doctor.ArbiterUnit
	}
	show, err := commandOutput(ctx, "systemctl", "show", unit)
	if err != nil {
		return []doctor.Finding{{Level: doctor.Unknown, Code: problem.NotChecked, About: "service", What: err.Error()}}
	}
	var stop time.Duration
	for _, g := range ownGroups(e.conf, e.node) {
		stop = max(stop, g.Hooks.Demote.Timeout+g.ServiceList().StopTime())
	}
	return doctor.Unit(show, e.wants, stop+e.conf.Timing.TTL)
}

// checkHooks finds the fenced groups whose hooks start and stop something that nothing watches.
// Without a fence, hooks often only move a route or send a message.
func (e *hostExam) checkHooks(context.Context) []doctor.Finding {
	var unwatched []string
	for _, g := range ownGroups(e.conf, e.node) {
		watched := len(g.Checks) > 0 || len(g.Services) > 0 || g.Database != nil
		if g.Protection == config.ProtectFence && !g.Hooks.Promote.IsZero() && !g.Hooks.Demote.IsZero() && !watched {
			unwatched = append(unwatched, g.Name)
		}
	}
	return doctor.UnwatchedHooks(unwatched)
}

// checkRoutes judges the groups that aren't up here; the daemon reports on the others.
func (e *hostExam) checkRoutes(context.Context) (out []doctor.Finding) {
	down := slices.DeleteFunc(ownGroups(e.conf, e.node), func(g config.Group) bool {
		return slices.ContainsFunc(e.status.Groups, func(s api.Group) bool { return len(s.Unreachable) > 0 && sameAddresses(s, g) })
	})
	found, err := unroutable("", down, e.node)
	if err != nil {
		return []doctor.Finding{{Level: doctor.Unknown, Code: problem.NotChecked, About: "routes", What: err.Error()}}
	}
	for _, p := range found {
		out = append(out, doctor.Finding{Level: doctor.Problem, Code: p.Code, About: "group " + p.Group, What: p.What, Remedy: p.Hint})
	}
	return out
}

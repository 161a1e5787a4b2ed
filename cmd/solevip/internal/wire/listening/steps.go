package listening

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/exposure"
	"github.com/solevip/solevip/internal/host/durable"
	"github.com/solevip/solevip/internal/host/portfilter"
	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/internal/problem"
)

// Installer is the part of a driver that db init uses.
type Installer interface {
	Contents(context.Context) ([]database.Content, error)
	Cautions(context.Context, database.Plan) ([]dbstate.Problem, error)
	Received() uint64
	Check(context.Context) dbstate.State
	Setup(context.Context, database.Plan) ([]database.Step, error)
}

// Around adds the steps and warnings about the server's addresses to those of its driver.
func (s *Server) Around(driver Installer) Installer { return installer{driver, s} }

type installer struct {
	Installer
	server *Server
}

func (in installer) Setup(ctx context.Context, p database.Plan) ([]database.Step, error) {
	first, _, err1 := in.server.planInit(ctx, &p)
	others, err2 := in.Installer.Setup(ctx, p)
	return append(first, others...), cmp.Or(err2, err1)
}

func (in installer) Cautions(ctx context.Context, p database.Plan) ([]dbstate.Problem, error) {
	all, err1 := in.Installer.Cautions(ctx, p)
	_, own, err2 := in.server.planInit(ctx, &p)
	return append(all, own...), cmp.Or(err1, err2)
}

// planInit returns the steps that come before the driver's, and sets Widen in the driver's plan.
// No step has an Undo: the filter is harmless on a server that keeps its old setting.
func (s *Server) planInit(ctx context.Context, p *database.Plan) ([]database.Step, []dbstate.Problem, error) {
	f, l, err := s.readFacts(ctx)
	if err != nil {
		return nil, nil, err
	}
	inUse, err := portfilter.InUse(f.Ports...)
	if err != nil {
		return nil, nil, err
	}
	f.InUse = exposure.Of(inUse...)
	d := exposure.Decide(f)
	switch {
	case len(d.InTheWay) > 0:
		return nil, []dbstate.Problem{{
			Code:   problem.DatabaseOpenEverywhere,
			Text:   "the server stays open on every address, because clients are connected at " + d.InTheWay.String(),
			Remedy: "move them, or add that to " + l.Name + " in your own file of the server; then run this again",
		}}, nil
	case d.Policy == nil:
		return nil, nil, nil
	case d.Widen && l.Fixed && f.Bound.IsLoopback(): // the driver refuses it
		return nil, nil, nil
	case d.Widen && l.Fixed:
		return nil, []dbstate.Problem{{
			Code: problem.DatabaseNotListening, Text: "the server doesn't listen on " + f.Missing().String(),
			Remedy: "add that to its " + l.Name + ", and restart it",
		}}, nil
	}
	p.Widen = d.Widen
	return s.restrictSteps(ctx, *d.Policy, f.Stored, s.dropIn(*p)), s.socketCautions(l, *d.Policy), nil
}

// socketCautions warns if the server is reachable at more addresses than its setting says. That is
// the work of Debian's mariadb.socket, which db init disables.
func (s *Server) socketCautions(l database.Listening, p exposure.Policy) []dbstate.Problem {
	sockets, _ := portfilter.Listeners(s.port)
	if slices.Contains(l.Running, "*") || p.Allowed().HasWildcard() || !boundBy(sockets).HasWildcard() {
		return nil
	}
	return []dbstate.Problem{{
		Code:   problem.DatabaseOpenEverywhere,
		Text:   "a socket unit has made the server reachable at every address so far, despite its " + l.Name,
		Remedy: "if clients use another address, add it to " + l.Name + " in your own file of the server",
	}}
}

func (s *Server) restrictSteps(ctx context.Context, p exposure.Policy, stored *exposure.Policy,
	dropIn string) []database.Step {
	unchanged := stored != nil && stored.Equal(p)
	if p.Allowed().IsEverywhere() {
		if unchanged {
			return nil
		}
		text := "leave the server reachable at every address, as you have configured it"
		return []database.Step{{Text: text, Do: func(context.Context) error { return s.file.write(p) }}}
	}
	if now, _ := os.ReadFile(s.dropInPath()); unchanged && (s.unit == "" || string(now) == dropIn && s.loaded(ctx)) {
		return nil
	}
	text := fmt.Sprintf("make port %d reachable only at %v: filter the server's sockets", s.port, p.Allowed())
	if s.unit != "" {
		text += ", and write " + s.dropInPath()
	}
	return []database.Step{{Text: text, Do: func(ctx context.Context) error {
		if s.unit != "" {
			if err := writePublic(s.dropInPath(), dropIn); err != nil {
				return err
			}
			if _, err := systemctl.Run(ctx, "daemon-reload"); err != nil {
				return err
			}
		}
		if err := s.file.write(p); err != nil {
			return err
		}
		if err := tableOf(s.group).Install(p.Ports, p.Allowed()); err != nil {
			return err
		}
		// If the sockets can't be filtered, the table stays, and the daemon reports that.
		sockets, err := portfilter.Listeners(p.Ports...)
		_ = portfilter.Attach(sockets, p.Allowed())
		return err
	}}}
}

func (s *Server) dropInPath() string {
	return "/etc/systemd/system/" + strings.TrimSuffix(s.unit, ".service") + ".service.d/solevip-listen.conf"
}

// dropIn ignores a failure of its commands, because the daemon repeats their work.
func (s *Server) dropIn(p database.Plan) string {
	return fmt.Sprintf(`# Written by solevip db init. The server is reachable only where the cluster needs it.
[Service]
ExecStartPre=-+%[1]s db filter %[2]s --config %[3]s --node %[4]s
ExecStartPost=-+%[1]s db filter %[2]s --config %[3]s --node %[4]s
`, p.Program, p.Group, p.File, p.Node)
}

// loaded reports whether systemd has read the drop-in.
func (s *Server) loaded(ctx context.Context) bool {
	paths, err := systemctl.Run(ctx, "show", "--property=DropInPaths", "--value", s.unit)
	return err == nil && strings.Contains(paths, s.dropInPath())
}

// PlanDetach returns the steps after which the server's own setting keeps it closed. The running
// server keeps its filter until it stops. A server that can't bind a list keeps the drop-in, and the
// warning says so.
func (s *Server) PlanDetach(ctx context.Context) (steps []database.Step, warning string, err error) {
	if stored, err := s.file.read(); err != nil || stored == nil || stored.Detached {
		return nil, "", err
	}
	f, l, err := s.readFacts(ctx)
	if err != nil || f.Stored == nil {
		return nil, "", err
	}
	p := *f.Stored
	p.Own, p.Cluster = f.Own, f.Cluster
	if !p.Allowed().IsEverywhere() && slices.Contains(l.Written, "*") {
		_, noIPv6 := os.Stat("/proc/sys/net/ipv6")
		steps, err = s.driver.PlanListening(ctx, p.List(noIPv6 == nil).Names())
		if errors.Is(err, database.ErrNoList) {
			return nil, fmt.Sprintf("solevip keeps filtering the server's addresses, because %v; "+
				"before you remove the package, change %s, or close port %d in a firewall", err, l.Name, s.port), nil
		} else if err != nil {
			return nil, "", err
		}
		if !l.BindsAny {
			steps = append([]database.Step{nonlocalBindStep()}, steps...)
		}
	}
	text := "stop filtering the server's addresses, from its next start on"
	if _, err := os.Lstat(s.dropInPath()); err == nil {
		text += ": remove " + s.dropInPath()
	}
	release := func(ctx context.Context) error { return s.release(ctx, p) }
	return append(steps, database.Step{Text: text, Do: release}), "", nil
}

// release stores the policy last, so that an interrupted db detach repeats the step.
func (s *Server) release(ctx context.Context, p exposure.Policy) error {
	if s.unit != "" {
		if err := os.Remove(s.dropInPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		_ = os.Remove(filepath.Dir(s.dropInPath())) // it stays if it has other drop-ins
		if _, err := systemctl.Run(ctx, "daemon-reload"); err != nil {
			return err
		}
	}
	p.Detached = true
	return cmp.Or(s.file.write(p), tableOf(s.group).Remove())
}

// nonlocalBindFile sorts after 99-sysctl.conf, which hardening guides fill.
const nonlocalBindFile = "/etc/sysctl.d/zz-solevip-nonlocal-bind.conf"

// nonlocalBindStep lets a server start although its node lacks a VIP. That grants no new right: any
// process may ask for the same with IP_FREEBIND.
func nonlocalBindStep() database.Step {
	const text = `# Left by solevip db detach. The database server listens on VIPs that this node may lack.
net.ipv4.ip_nonlocal_bind = 1
-net.ipv6.ip_nonlocal_bind = 1
`
	return database.Step{
		Text: "turn ip_nonlocal_bind on, now and in " + nonlocalBindFile + ": the server can start without its VIPs",
		Do: func(context.Context) error {
			for _, family := range []string{"ipv4", "ipv6"} {
				err := os.WriteFile("/proc/sys/net/"+family+"/ip_nonlocal_bind", []byte("1"), 0)
				if err != nil && !errors.Is(err, fs.ErrNotExist) {
					return err
				}
			}
			return writePublic(nonlocalBindFile, text)
		},
	}
}

func writePublic(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return durable.WriteFileWith(path, []byte(text), func(f *os.File) error { return f.Chmod(0o644) })
}

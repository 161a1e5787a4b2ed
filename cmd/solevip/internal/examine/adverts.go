package examine

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/wire"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/doctor"
	"github.com/solevip/solevip/vrrp/conn"
)

const (
	replyTime  = 2 * time.Second         // how long test packets are repeated
	listenTime = 1200 * time.Millisecond // longer than the usual interval between adverts
)

// advertPath is one way that adverts take, with the virtual routers that share it.
type advertPath struct {
	options conn.Options
	members []string // but for this node
	routers map[uint8]groupInstance

	trial conn.Trial
	err   error
}

type groupInstance struct {
	group string
	config.Instance
}

// tryAdverts sends test packets on each path. Without a daemon it also listens to other routers.
func (e *exam) tryAdverts(ctx context.Context) []*advertPath {
	ctx, cancel := context.WithTimeout(ctx, replyTime)
	defer cancel()
	listen := listenTime
	if e.machine.Daemon {
		listen = 0
	}
	return atOnce(e.advertPaths(), func(p *advertPath) *advertPath {
		var names []string
		for _, m := range p.members {
			names = append(names, e.EchoName(m))
		}
		p.trial, p.err = conn.Try(ctx, p.options, names, listen)
		return p
	})
}

func (e *exam) advertPaths() (all []*advertPath) {
	known := map[string]*advertPath{}
	for _, g := range e.ownGroups() {
		for _, in := range g.Instances {
			o := e.ConnOptions(g, in)
			o.Frames = false
			p := known[wire.LinkKey(o)]
			if p == nil {
				p = &advertPath{options: o, routers: map[uint8]groupInstance{}}
				known[wire.LinkKey(o)], all = p, append(all, p)
			}
			p.routers[in.VRID] = groupInstance{g.Name, in}
			for _, m := range g.Members {
				if m != e.Node && !slices.Contains(p.members, m) {
					p.members = append(p.members, m)
				}
			}
		}
	}
	return all
}

func (e *exam) ownGroups() []config.Group {
	return slices.DeleteFunc(slices.Clone(e.Conf.Groups), func(g config.Group) bool { return !g.MayHold(e.Node) })
}

// sent reports whether the test packets left this node.
func (p *advertPath) sent() bool { return p.err == nil && p.trial.Unsent == nil }

func (p *advertPath) unicast() bool { return len(p.options.Peers) > 0 }

func (e *exam) judgeAdverts(p *advertPath) []doctor.Finding {
	a := doctor.Adverts{Way: "on " + p.options.Interface + " by multicast", Members: p.members, Unsent: p.trial.Unsent, Err: p.err}
	if p.unicast() {
		a.Way = "on " + p.options.Interface + " by unicast"
	}
	if p.options.IPv6 {
		a.Way += " over IPv6"
	}
	for _, m := range p.members {
		if slices.Contains(p.trial.Replied, e.EchoName(m)) {
			a.Replied = append(a.Replied, m)
		}
		if u := e.status.Upgrade; doctor.Beats(e.status, m) && (u == nil || !slices.Contains(u.WaitsFor, m)) {
			a.Running = append(a.Running, m)
		}
	}
	return a.Judge()
}

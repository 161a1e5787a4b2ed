package examine

import (
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/vrrp"
	"github.com/solevip/solevip/vrrp/conn"
)

const (
	replyTime  = 2 * time.Second         // how long test packets are repeated
	listenTime = 1200 * time.Millisecond // longer than the usual interval between adverts
)

// advertPath is one way that adverts take, with the virtual routers that share it.
type advertPath struct {
	options conn.Options
	members []string // the other members
	routers map[uint8]groupInstance

	trial conn.Trial
	err   error
}

type groupInstance struct {
	group string
	config.Instance
}

// sent reports whether the test packets left this node.
func (p *advertPath) sent() bool { return p.err == nil && p.trial.Unsent == nil }

func (p *advertPath) unicast() bool { return len(p.options.Peers) > 0 }

// otherRouters sorts the adverts that were heard for our VRIDs: it returns the groups that another
// router is active for, and a finding for each router of another cluster.
func (p *advertPath) otherRouters() (active []string, conflicts []doctor.Finding) {
	for _, h := range p.trial.Heard {
		r, ours := p.routers[h.Advert.VRID]
		listed := func(a config.Address) bool { return slices.Contains(h.Advert.Addresses, a.Prefix.Addr()) }
		switch {
		case !ours || h.Advert.Priority == vrrp.PriorityReleased:
		case slices.ContainsFunc(r.Addresses, listed):
			active = append(active, r.group)
		default:
			conflicts = append(conflicts, doctor.Of(doctor.Problem, "group "+r.group, api.Rival(h.From, r.VRID, h.Advert.Addresses)))
		}
	}
	return active, conflicts
}

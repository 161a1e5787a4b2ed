package examine

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/doctor"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vip"
	"github.com/solevip/solevip/vrrp"
)

// otherRouters sorts the adverts that were heard for our VRIDs: it returns the groups that another
// router is active for, and a finding for each router of another cluster.
func (p *advertPath) otherRouters() (active []string, rivals []doctor.Finding) {
	for _, h := range p.trial.Heard {
		r, ours := p.routers[h.Advert.VRID]
		listed := func(a config.Address) bool { return slices.Contains(h.Advert.Addresses, a.Prefix.Addr()) }
		switch {
		case !ours || h.Advert.Priority == vrrp.PriorityReleased:
		case slices.ContainsFunc(r.Addresses, listed):
			active = append(active, r.group)
		default:
			rivals = append(rivals, doctor.Of(doctor.Problem, "group "+r.group, api.Rival(h.From, r.VRID, h.Advert.Addresses)))
		}
	}
	return active, rivals
}

// lookAtNeighbours finds what a daemon would report of other machines, while none runs: routers of
// other clusters with our VRIDs, and machines that have our addresses.
func (e *exam) lookAtNeighbours(ctx context.Context, paths []*advertPath) (out []doctor.Finding) {
	var active []string
	for _, p := range paths {
		groups, rivals := p.otherRouters()
		active, out = append(active, groups...), append(out, rivals...)
	}
	var free []vip.Address
	for _, g := range e.ownGroups() {
		if !slices.Contains(active, g.Name) {
			free = append(free, boundAddresses(g, e.Node)...)
		}
	}
	if len(free) == 0 {
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, listenTime/2)
	defer cancel()
	found, err := vip.WhoHas(ctx, free)
	if err != nil {
		out = append(out, doctor.Finding{Level: doctor.Unknown, Code: problem.NotChecked, About: "addresses", What: "can't tell whether other machines have them: " + firstLineOf(err)})
	}
	for _, a := range free {
		if s, taken := found[a.Key]; taken {
			out = append(out, takenAddress(a.IP(), s.MAC, s.Interface))
		}
	}
	return out
}

func takenAddress(a netip.Addr, mac, link string) doctor.Finding {
	return doctor.Finding{
		Level: doctor.Problem, Code: problem.AddressContested, About: "address " + a.String(),
		What:   fmt.Sprintf("another machine has it (MAC address %s, on %s), and no advert for it was heard within %v", mac, link, listenTime),
		Remedy: "take the address away there, unless that machine is a member of the group",
	}
}

func firstLineOf(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// lookAtHeldAddresses asks for the addresses that other nodes hold, as a client on the link would.
func (e *exam) lookAtHeldAddresses(ctx context.Context) (out []doctor.Finding) {
	held, holders := e.heldNearby()
	if len(held) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, replyTime)
	defer cancel()
	found, err := vip.WhoHas(ctx, held)
	if err != nil {
		return []doctor.Finding{{Level: doctor.Unknown, Code: problem.NotChecked, About: "addresses", What: "can't tell whether their holders answer: " + firstLineOf(err)}}
	}
	for _, a := range held {
		if _, answers := found[a.Key]; !answers {
			out = append(out, doctor.Finding{
				Level: doctor.Problem, Code: problem.AddressUnanswered, About: "address " + a.IP().String(), What: fmt.Sprintf("%s holds it, but nobody answers for it on %s", holders[a.Key], a.Interface),
				Remedy: "check the VLAN of both nodes, and ARP inspection or port security at the switch",
			})
		}
	}
	if len(out) == 0 {
		out = append(out, doctor.Finding{Level: doctor.OK, About: "addresses", What: "those that other nodes hold on this node's links are answered for"})
	}
	return out
}

// heldNearby lists the addresses that other nodes hold on an Ethernet link of this one, and their
// holders by key. Members that use nothing but unicast need not share a link.
func (e *exam) heldNearby() (held []vip.Address, holders map[string]string) {
	holders = map[string]string{}
	links, _ := net.Interfaces()
	links = slices.DeleteFunc(links, func(l net.Interface) bool { return len(l.HardwareAddr) != 6 || l.Flags&net.FlagRunning == 0 })
	for _, s := range e.status.Groups {
		g, _ := e.Conf.Group(s.Name)
		multicast := slices.ContainsFunc(g.Instances, func(in config.Instance) bool { return !in.Unicast })
		if !s.Held || s.Up || len(s.Rivals) > 0 || !multicast || !sameAddresses(s, g) {
			continue
		}
		for _, a := range boundAddresses(g, e.Node) {
			if slices.ContainsFunc(links, func(l net.Interface) bool { return l.Name == a.Interface }) {
				held, holders[a.Key] = append(held, a), s.Holder
			}
		}
	}
	return held, holders
}

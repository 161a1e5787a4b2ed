package keepalived

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
)

// findPeers finds out at which address each node sends and receives the adverts of a virtual router. keepalived's
// files name the others, and not always themselves. A peer of whom no file was given becomes a node of its own. Where
// the files don't show whose address is which, the nodes share one list, and each finds itself in it when it runs.
func (c *cluster) findPeers(v *virtual) {
	if !slices.ContainsFunc(v.instances(), func(in *instance) bool { return in.unicast }) {
		return
	}
	named, listed := c.sourcesAndPeers(v)
	c.checkSenders(v, named)
	known := maps.Clone(named)
	for _, node := range v.nodes { // one without a source is whom the others name and nobody else is
		if a, ok := only(listed, known, v.at[node].peers); ok && !known[node].IsValid() {
			known[node] = a
		}
	}
	unknownPeers := slices.DeleteFunc(slices.Clone(listed), func(a netip.Addr) bool { return taken(known, a) })
	if len(known) < len(v.nodes) || len(known)+len(unknownPeers) < 2 {
		c.sharePeers(v, named, listed)
		return
	}
	for _, a := range unknownPeers {
		c.addUnknownPeer(v, a, known)
	}
	v.unicast = known
}

// sourcesAndPeers collects the nodes' unicast_src_ip, and every address that one of them sends to.
func (c *cluster) sourcesAndPeers(v *virtual) (named map[string]netip.Addr, listed []netip.Addr) {
	named = map[string]netip.Addr{}
	for _, node := range v.nodes {
		in := v.at[node]
		if !in.unicast {
			c.log.add(in.at, Changed, "unicast_peer", in.label()+
				"this router sends multicast and another unicast, and keepalived takes only its own kind; unicast is taken for all")
		}
		if taken(named, in.source) {
			c.log.add(in.at, Dropped, "unicast_src_ip", in.label()+fmt.Sprintf("another router has %v, too, and keeps it", in.source))
		} else if in.source.IsValid() {
			named[node] = in.source
		}
		for _, p := range in.peers {
			if !slices.Contains(listed, p) {
				listed = append(listed, p)
			}
		}
	}
	return named, listed
}

// checkSenders decides whether adverts are taken from everybody. A keepalived without unicast_src_ip sends from its
// interface's first address, whichever the others list, and they accept that unless they check sources.
func (c *cluster) checkSenders(v *virtual, named map[string]netip.Addr) {
	for _, in := range v.instances() {
		i := slices.IndexFunc(in.peers, func(a netip.Addr) bool { return !taken(named, a) })
		if i < 0 || in.checksSource {
			continue
		}
		if c.protected {
			c.log.add(in.at, Changed, "unicast_peer", in.label()+fmt.Sprintf(
				"a protected group accepts adverts only from the listed peers: %v must be on its router's interface, or on lo", in.peers[i]))
			continue
		}
		v.anySource = true
		c.log.add(in.at, Changed, "unicast_peer", in.label()+fmt.Sprintf(
			"no file has the unicast_src_ip %v, so keepalived there may send from another address: unicast_any_source takes adverts from every sender, "+
				"as keepalived does. Remove it when all routers run solevip", in.peers[i]))
	}
}

// sharePeers gives all nodes one list of addresses.
func (c *cluster) sharePeers(v *virtual, named map[string]netip.Addr, listed []netip.Addr) {
	v.unicast, v.peers = named, listed
	for _, node := range c.sortedKeys(named) {
		if !slices.Contains(v.peers, named[node]) {
			v.peers = append(v.peers, named[node])
		}
	}
	text := "the files don't show whose address is which, so unicast_peers lists them all; a node sends to those that aren't its own"
	if len(v.nodes) == 1 {
		text = "becomes unicast_peers, which is right for this router alone: import all routers' files at once, or each file for its own router"
	}
	c.log.add(v.first().at, Changed, "unicast_peer", v.first().label()+text)
}

// only is the one address that is listed, belongs to nobody known, and isn't among the node's own peers.
func only(listed []netip.Addr, known map[string]netip.Addr, peers []netip.Addr) (netip.Addr, bool) {
	var found []netip.Addr
	for _, a := range listed {
		if !taken(known, a) && !slices.Contains(peers, a) {
			found = append(found, a)
		}
	}
	if len(found) != 1 {
		return netip.Addr{}, false
	}
	return found[0], true
}

func taken(known map[string]netip.Addr, a netip.Addr) bool {
	for _, k := range known {
		if k == a {
			return true
		}
	}
	return false
}

// addUnknownPeer adds a peer whose file was not given, as the same virtual router at another
// address.
func (c *cluster) addUnknownPeer(v *virtual, a netip.Addr, known map[string]netip.Addr) {
	in := v.first()
	name := ""
	for _, p := range c.peers {
		if _, there := known[p]; !there {
			name = p
			break
		}
	}
	if name == "" {
		name = unique(fmt.Sprintf("peer%d", len(c.peers)+1), nodeLength, func(n string) bool { return slices.Contains(c.nodes, n) })
		c.peers, c.nodes = append(c.peers, name), append(c.nodes, name)
	}
	c.log.add(in.at, Changed, "unicast_peer", in.label()+fmt.Sprintf(
		"no file was given of the router at %v: it becomes node %s, with priority 100 and the same interface; rename it, and check these values", a, name))
	twin := *in
	twin.priority, twin.left = 100, nil
	v.at[name] = &twin
	v.nodes = append(v.nodes, name)
	known[name] = a
}

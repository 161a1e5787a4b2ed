package keepalived

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Member is a node of a protected cluster, which one of the routers becomes.
type Member struct {
	Name    string
	Address netip.Addr
}

// Protected is what the routers contribute to a cluster with protection lease or fence.
type Protected struct{ c *cluster }

// style is how the groups are written. The zero value writes protection vrrp.
type style struct {
	protection string                   // each group's first lines
	path       func(name string) string // a node's file, as YAML
}

// Sections returns the groups and the sections that follow them. Each group begins with the lines
// of protection. The function path returns the YAML for one of the files of [Protected.Passwords].
func (p *Protected) Sections(protection string, path func(name string) string) []byte {
	var b bytes.Buffer
	p.c.writeSections(func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }, style{protection, path})
	return b.Bytes()
}

// Source returns the file of the router that became a member.
func (p *Protected) Source(member string) string { return p.c.fileOf(member).source.Path }

// Passwords returns a member's files with VRRP passwords, by name.
func (p *Protected) Passwords(member string) map[string][]byte {
	files := map[string][]byte{}
	for _, g := range p.c.groups {
		for _, v := range g.virtual {
			if v.first().pass && v.at[member] != nil {
				files[v.password] = []byte(v.first().secret + "\n")
			}
		}
	}
	return files
}

// nameMembers gives each router the name of a member. The surest sign comes first, and the routers
// that show none take the remaining members in order.
func nameMembers(routers []*router, members []Member, log *journal) error {
	if len(routers) != len(members) {
		return fmt.Errorf("the number of routers in these files (%d) is not the number of members (%d): "+
			"give each member's keepalived.conf; for a new member, copy one and lower its priority", len(routers), len(members))
	}
	all := members
	unlisted := func(r *router) []Member {
		return slices.DeleteFunc(slices.Clone(all), func(m Member) bool {
			return slices.ContainsFunc(r.instances, func(in *instance) bool { return slices.Contains(in.peers, m.Address) })
		})
	}
	sends := func(r *router, m Member) bool {
		return slices.ContainsFunc(r.instances, func(in *instance) bool { return in.source.IsValid() && in.source == m.Address })
	}
	// A router is none of its peers, unless all routers share one list of all addresses.
	mayBe := func(r *router, m Member) bool {
		return sends(r, m) || len(unlisted(r)) == 0 || slices.Contains(unlisted(r), m)
	}
	signs := []struct {
		why     string
		matches func(*router, Member) bool
	}{
		{"by the address of its adverts", sends},
		{"because the others are its unicast peers", func(r *router, m Member) bool { return slices.Equal(unlisted(r), []Member{m}) }},
		{"by its id", func(r *router, m Member) bool { return strings.EqualFold(r.source.ID, m.Name) }},
		{"by the file's name", func(r *router, m Member) bool { return strings.EqualFold(fileName(r.source.Path), m.Name) }},
		{"by router_id", func(r *router, m Member) bool { return strings.EqualFold(r.name, m.Name) }},
		{"", func(*router, Member) bool { return true }},
	}
	routers, members = slices.Clone(routers), slices.Clone(members)
	for _, sign := range signs {
		members = slices.DeleteFunc(members, func(m Member) bool {
			found := slices.DeleteFunc(slices.Clone(routers), func(r *router) bool { return !sign.matches(r, m) || !mayBe(r, m) })
			if len(found) == 0 || len(found) > 1 && sign.why != "" { // files are often copies with one router_id
				return false
			}
			r, fate, why := found[0], Mapped, sign.why
			if why == "" {
				fate, why = Changed, "by the order of the files and the members; if that is wrong, change the order"
			}
			log.add(Place{File: r.source.Path}, fate, "node", "is the member "+m.Name+", "+why)
			r.name, routers = m.Name, slices.DeleteFunc(routers, func(o *router) bool { return o == r })
			return true
		})
	}
	if len(routers) > 0 {
		return fmt.Errorf("%s has %v as a unicast peer, so it is not the file of %s, and no other file is left for that member: "+
			"check the members' addresses, and give each member's own file",
			routers[0].source.Path, members[0].Address, members[0].Name)
	}
	return nil
}

// protect reports what changes under protection, and refuses what would need editing by hand.
func protect(c *cluster, members []Member) (*Protected, error) {
	if len(c.groups) == 0 {
		return nil, errors.New("there is no vrrp_instance, so there is no VIP to protect: import only the files")
	}
	for _, g := range c.groups {
		for _, v := range g.virtual {
			in := v.first()
			if i := slices.IndexFunc(v.nodes, func(n string) bool { return slices.Contains(c.peers, n) }); i >= 0 {
				return nil, fmt.Errorf("%v: %sno file has this instance for the peer %v, and a keepalived there would ignore the lease: "+
					"add that router's file and member, or remove the peer", in.at, in.label(), v.unicast[v.nodes[i]])
			}
			for _, node := range v.nodes {
				a := v.unicast[node]
				if i := slices.IndexFunc(members, func(m Member) bool { return m.Address == a }); a.IsValid() && i >= 0 && members[i].Name != node {
					return nil, fmt.Errorf("%v: %s%s would send adverts from %v, which is the address of %s: "+
						"check the members' addresses, unicast_src_ip and unicast_peer", v.at[node].at, in.label(), node, a, members[i].Name)
				}
			}
			if slices.ContainsFunc(v.addresses, func(a address) bool { return a.unbound }) {
				return nil, fmt.Errorf("%v: %shas no address, so a protected group needs promote and demote hooks that move the VIP: "+
					"import only the files, and follow the comments in the result", in.at, in.label())
			}
			reportPasswords(c.log, v)
		}
		lead := g.virtual[0]
		for _, node := range lead.nodes {
			if in, now := lead.at[node], lead.withoutOwner(node); now != in.priority {
				c.log.add(in.at, Changed, "priority", fmt.Sprintf("%s%d becomes %d: a protected group has no address owner (255), and the order stays",
					in.label(), in.priority, now))
			}
		}
	}
	return &Protected{c}, nil
}

// reportPasswords replaces the notes that ask the user to write the password files.
func reportPasswords(log *journal, v *virtual) {
	for _, in := range v.instances() {
		if !in.pass || !v.first().pass {
			continue
		}
		log.notes = slices.DeleteFunc(log.notes, func(n Note) bool { return n.Place == in.auth.at && n.Keyword == in.auth.keyword() && n.Fate == Changed })
		log.add(in.auth.at, Mapped, in.auth.keyword(), "groups.GROUP.instances[].auth; the password is in each member's "+v.password)
		if in.secret != v.first().secret {
			log.add(in.at, Changed, "auth_pass", in.label()+"the routers' passwords differ, so both are active now; that of "+v.nodes[0]+" is used for all")
		}
	}
}

// Package clientauth finds the clients that the primary's pg_hba.conf admits, and a replica's would
// refuse. It never logs in as a client, and reads only the kind of a role's password.
//
// The primary describes how it admits each client, as [dbstate.Client.Terms]. A replica evaluates
// those terms and its own rules against the same catalog, so a client that both refuse is no finding.
package clientauth

import (
	"net/netip"
	"slices"
	"strings"
)

// rule is a line of pg_hba.conf. The exported fields are sent to the replicas.
type rule struct {
	Type string `json:"type"`
	// A name that was quoted keeps its first quote, because it is then no keyword.
	Databases []string `json:"databases"`
	Users     []string `json:"users"`
	Method    string   `json:"method"`
	// Certificate says that the client must show one, and ChecksName that its external name counts.
	Certificate bool `json:"certificate,omitempty"`
	ChecksName  bool `json:"checks_name,omitempty"`
	// Map has the lines of pg_ident.conf if Mapped is set. Otherwise the name must be the role's.
	Mapped bool      `json:"mapped,omitempty"`
	Map    []mapping `json:"map,omitempty"`

	place            string // such as "line 7 of pg_hba.conf"
	address, netmask string
}

// mapping is a line of pg_ident.conf.
type mapping struct {
	Name string `json:"name"`
	Role string `json:"role"`
}

// login is one attempt to log in, from an address that is known to fit.
type login struct {
	role     role
	database string
	tls      bool
}

// role is one that may log in.
type role struct {
	name     string
	password password
	groups   []string // including itself
}

type password string

const (
	noPassword      password = ""
	expiredPassword password = "expired"
	md5Password     password = "md5"
)

// matcher reports whether a name matches one of the server's regular expressions. It is nil before
// version 16, where a leading slash has no meaning.
type matcher func(pattern, name string) bool

func (m matcher) matchesName(token, name string) bool {
	token = strings.TrimPrefix(token, `"`)
	if pattern, is := strings.CutPrefix(token, "/"); is && m != nil {
		return m(pattern, name)
	}
	return token == name
}

func (m matcher) matchesRole(token string, r role) bool {
	if group, is := strings.CutPrefix(token, "+"); is {
		return slices.Contains(r.groups, group)
	}
	return token == "all" || m.matchesName(token, r.name)
}

func (m matcher) fitsRole(r rule, who role) bool {
	return slices.ContainsFunc(r.Users, func(token string) bool { return m.matchesRole(token, who) })
}

func (m matcher) fitsDatabase(r rule, l login) bool {
	return slices.ContainsFunc(r.Databases, func(token string) bool {
		switch token {
		case "all":
			return true
		case "sameuser":
			return l.database == l.role.name
		case "samerole", "samegroup":
			return slices.Contains(l.role.groups, l.database)
		case "replication": // only physical replication, which is no client
			return false
		}
		return m.matchesName(token, l.database)
	})
}

// fitsTransport takes a client to use no GSSAPI encryption. One that does is judged alike on each member.
func (r rule) fitsTransport(tls bool) bool {
	return r.Type == "host" || r.Type == "hostnogssenc" || r.Type == "hostssl" && tls || r.Type == "hostnossl" && !tls
}

// findRule returns the first rule that fits, which alone decides.
func (m matcher) findRule(rules []rule, l login) (rule, bool) {
	for _, r := range rules {
		if r.fitsTransport(l.tls) && m.fitsRole(r, l.role) && m.fitsDatabase(r, l) {
			return r, true
		}
	}
	return rule{}, false
}

// origin is what this node knows of a client's address.
type origin struct {
	addr     netip.Addr
	name     string         // confirmed by a forward lookup, or ""
	networks []netip.Prefix // of this node's addresses, once it has the VIP
}

func (r rule) namesHost() bool {
	return r.netmask == "" && !slices.Contains([]string{"", "all", "samehost", "samenet"}, r.address)
}

func (r rule) fitsOrigin(o origin) bool {
	switch {
	case r.address == "all":
		return true
	case r.address == "samehost":
		return slices.ContainsFunc(o.networks, func(p netip.Prefix) bool { return p.Addr() == o.addr })
	case r.address == "samenet":
		return slices.ContainsFunc(o.networks, func(p netip.Prefix) bool { return p.Contains(o.addr) })
	case r.namesHost():
		want, name := strings.ToLower(r.address), strings.ToLower(o.name)
		return name == want || strings.HasPrefix(want, ".") && strings.HasSuffix(name, want)
	}
	address, _ := netip.ParseAddr(r.address)
	mask, _ := netip.ParseAddr(r.netmask)
	if address.BitLen() != o.addr.BitLen() || mask.BitLen() != o.addr.BitLen() {
		return false
	}
	want, have := address.AsSlice(), o.addr.AsSlice()
	for i, bits := range mask.AsSlice() { // a mask may have gaps
		if (want[i]^have[i])&bits != 0 {
			return false
		}
	}
	return true
}

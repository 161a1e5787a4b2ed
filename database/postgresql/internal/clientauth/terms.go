package clientauth

import (
	"fmt"
	"slices"
	"strings"
)

// terms are how a server admits the clients at one address.
type terms struct {
	TLS bool `json:"tls,omitempty"`
	// LeastTLS is ssl_min_protocol_version, and ClientTLS the version that the client was seen to use.
	LeastTLS  string `json:"-"`
	ClientTLS string `json:"client_tls,omitempty"`
	// Authorities has a checksum of each certificate in ssl_ca_file.
	Authorities []string `json:"authorities,omitempty"`
	Rules       []rule   `json:"rules,omitempty"`
}

// at keeps the rules that fit an address.
func (t terms) at(o origin) terms {
	t.Rules = slices.DeleteFunc(slices.Clone(t.Rules), func(r rule) bool { return !r.fitsOrigin(o) })
	if !slices.ContainsFunc(t.Rules, func(r rule) bool { return r.Certificate }) {
		t.Authorities = nil
	}
	return t
}

// refusal is why a login fails. It is zero for one that can succeed.
type refusal struct{ why, remedy string }

const (
	copyRules     = "give that server the primary's rules, as solevip db init does on a replica"
	copyAuthority = "give that server the primary's ssl_ca_file, and reload it"
)

// judge returns the deciding rule, and why no client at all could log in by it.
func (m matcher) judge(t terms, l login) (rule, refusal) {
	r, found := m.findRule(t.Rules, l)
	refuse := func(why string) (rule, refusal) { return r, refusal{r.place + " " + why, copyRules} }
	switch usesPassword := r.proof() == proofPassword; {
	case l.tls && !t.TLS:
		return r, refusal{"ssl is off, and the client uses TLS", "turn ssl on for that server"}
	case !found:
		return r, refusal{"no line of pg_hba.conf fits it", copyRules}
	case r.Method == "reject":
		return refuse("rejects it")
	case usesPassword && l.role.password == noPassword:
		return refuse("asks for a password, and the role has none")
	case usesPassword && l.role.password == expiredPassword:
		return refuse("asks for the role's password, which has expired")
	case r.Method == "scram-sha-256" && l.role.password == md5Password:
		return refuse("asks for SCRAM, and the role has an MD5 password")
	case r.Certificate && len(t.Authorities) == 0:
		return r, refusal{r.place + " asks for a certificate, and ssl_ca_file has none", copyAuthority}
	case r.ChecksName && len(m.listNames(r, l.role)) == 0:
		return refuse("uses a map of pg_ident.conf that lacks the role")
	}
	return r, refusal{}
}

// compare returns why this server may refuse a login that the primary admits. Since the client's
// credentials are unknown, it must ask for no more than the primary, and accept no less.
func (m matcher) compare(here, primary terms, l login) refusal {
	theirs, refused := m.judge(primary, l)
	if refused != (refusal{}) {
		return refusal{}
	}
	own, refused := m.judge(here, l)
	refuse := func(why string) refusal { return refusal{own.place + " " + why, copyRules} }
	switch {
	case refused != refusal{}:
		return refused
	case l.tls && primary.ClientTLS != "" && primary.ClientTLS < here.LeastTLS:
		why := "the client uses " + primary.ClientTLS + ", and ssl_min_protocol_version is " + here.LeastTLS
		return refusal{why, "give that server the primary's value"}
	case own.proof() != "" && own.proof() != theirs.proof():
		return refuse(fmt.Sprintf("has the method %s, where the primary has %s", own.Method, theirs.Method))
	case own.Certificate && !theirs.Certificate:
		return refuse("asks for a certificate, and the primary doesn't")
	case own.Certificate && !containsAll(here.Authorities, primary.Authorities):
		return refusal{"ssl_ca_file lacks an authority that the primary trusts", copyAuthority}
	case own.ChecksName && !theirs.ChecksName:
		return refuse("checks the certificate's name, and the primary doesn't")
	case own.ChecksName && !containsAll(m.listNames(own, l.role), m.listNames(theirs, l.role)):
		return refuse("doesn't accept every name that the primary's pg_ident.conf maps to the role")
	}
	return refusal{}
}

const proofPassword = "password"

// proof returns what a client must present apart from a certificate, or "".
func (r rule) proof() string {
	switch r.Method {
	case "trust", "cert":
		return ""
	case "md5", "scram-sha-256":
		return proofPassword
	}
	return r.Method
}

// listNames returns the external names, or their patterns, that may log in as a role.
func (m matcher) listNames(r rule, who role) (names []string) {
	if !r.Mapped {
		return []string{who.name}
	}
	for _, line := range r.Map {
		switch {
		case strings.HasPrefix(line.Name, "/") && strings.Contains(line.Role, `\1`):
			names = append(names, line.Name+" "+line.Role) // it may lead to any role
		case line.Role == who.name || m != nil && m.matchesRole(line.Role, who):
			names = append(names, line.Name)
		}
	}
	return names
}

func containsAll(have, want []string) bool {
	return !slices.ContainsFunc(want, func(one string) bool { return !slices.Contains(have, one) })
}

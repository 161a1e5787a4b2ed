package logincheck

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// Group is what the comparison needs to know beside the servers' facts.
type Group struct {
	Name    string
	Primary string
	VIPs    []netip.Addr
	// ReplicationVerifies says that the members check each other's certificates. A copied certificate
	// or CA could then stop replication, so no fix copies one.
	ReplicationVerifies bool
	// MakesCertificates says that db init makes a certificate for a server that has none.
	MakesCertificates bool
	// Members are those that have answered. A member of release 0.4.0 doesn't.
	Members []Member
}

// Member is one server of a group.
type Member struct {
	Node string
	Host string // for ssh
	Facts
}

// Warning is a reason why some clients can't log in at a member. None changes a verdict.
type Warning struct {
	Code    problem.Code
	Node    string // where the fix belongs
	What    string
	Remedy  string // the words that lead up to Command
	Command string
}

type member struct {
	Member
	chain chain
}

// hasCertificate reports whether clients can verify the server with a CA file.
func (m member) hasCertificate() bool { return len(m.chain) > 0 && !m.Ephemeral }

// issued reports whether a CA has made the certificate for certain names, unlike a package's default.
func (m member) issued() bool {
	return m.hasCertificate() && !selfSigned(m.chain[0]) && len(m.chain.names()) > 0
}

type comparison struct {
	Group
	members []member // the primary first
	known   []*x509.Certificate
	now     time.Time
}

// Compare returns the warnings of all members. The primary is the model where it can be, because
// the clients work there.
func (g Group) Compare(now time.Time) (out []Warning) {
	c := comparison{Group: g, now: now}
	for _, m := range g.Members {
		at := len(c.members)
		if m.Node == g.Primary {
			at = 0
		}
		c.members = slices.Insert(c.members, at, member{m, chainOf(m.Chain)})
		c.known = append(c.known, parseAll(m.CA.Certificates)...)
	}
	// Without the primary's facts, a fix could overwrite the very files that match the primary's.
	if len(c.members) > 1 && c.members[0].Node != g.Primary {
		what := "certificates and keys were not compared, because the primary " + g.Primary + " did not answer"
		return []Warning{{Code: problem.NotChecked, Node: g.Primary, What: what, Remedy: "try again when it does"}}
	}
	for _, m := range c.members {
		missing, uncopied := c.uncopied(m)
		certificate, copiesCA := c.certificate(m)
		if missing.Certificate {
			certificate, copiesCA = Warning{}, m.Cert.Maker == MySQL
		}
		found := []Warning{uncopied, certificate, c.rsaKeys(m, missing)}
		if !copiesCA {
			found = append(found, c.clientCA(m))
		}
		for _, w := range found {
			if w.Code, w.Node = cmp.Or(w.Code, problem.LoginsDiffer), cmp.Or(w.Node, m.Node); w.What != "" {
				out = append(out, w)
			}
		}
	}
	return out
}

func (c comparison) first(fits func(member) bool) (member, bool) {
	if i := slices.IndexFunc(c.members, fits); i >= 0 {
		return c.members[i], true
	}
	return member{}, false
}

// model returns the member whose certificate the others should match.
func (c comparison) model() (member, bool) {
	if c.members[0].HandshakeError != "" { // nobody knows what the clients trust
		return member{}, false
	}
	valid := func(m member) bool { return m.hasCertificate() && m.chain.invalid(c.now) == nil }
	if m, found := c.first(func(m member) bool { return valid(m) && m.issued() }); found {
		return m, true
	}
	return c.first(valid)
}

// certificate returns the first fault of a member's certificate, because one fix corrects them all.
func (c comparison) certificate(m member) (w Warning, copiesCA bool) {
	model, hasModel := c.model()
	refused := func(format string, args ...any) string {
		return "clients that verify the server can't log in on " + m.Node + ": " + fmt.Sprintf(format, args...)
	}
	switch bad := m.chain.invalid(c.now); {
	case m.HandshakeError != "":
		what := "TLS on " + m.Node + " was not compared: " + m.HandshakeError
		return Warning{Code: problem.NotChecked, What: what, Remedy: "see the server's log"}, false
	case bad != nil && !m.Ephemeral:
		return c.replace(m, model, refused("the certificate %q is valid only from %s to %s",
			bad.Subject, bad.NotBefore.Format(time.DateOnly), bad.NotAfter.Format(time.DateOnly)))
	case !hasModel:
		return Warning{}, false
	case c.MakesCertificates && m.lacksCertificate() && model.Cert.Maker == Solevip:
		return Warning{}, false // the status says how this server gets its certificate, too
	case len(m.chain) == 0:
		const what = "clients that require TLS can't log in on %s: the server has no certificate, unlike %s"
		return c.replace(m, model, fmt.Sprintf(what, m.Node, model.Node))
	case m.Ephemeral:
		return c.replace(m, model, refused("the server makes a temporary certificate, unlike %s", model.Node))
	}
	sendsMore := func(other member) bool { return other.hasCertificate() && m.chain.omitted(other.chain) != nil }
	if other, found := c.first(sendsMore); found {
		what := refused("the server doesn't send the intermediate certificate %q, unlike %s",
			m.chain.omitted(other.chain).Subject, other.Node)
		return appendIntermediates(m, other, what), false
	}
	if !sameCA(m.chain, model.chain, c.known) && model.chain.omitted(m.chain) == nil {
		return c.replace(m, model, refused("the certificate is from another CA than that of %s", model.Node))
	}
	for _, other := range c.members {
		missing := strings.Join(c.missingNames(m, other), ", ")
		if missing != "" && other.hasCertificate() && sameCA(m.chain, other.chain, c.known) {
			return c.replace(m, other, refused("the certificate lacks %s, unlike that of %s", missing, other.Node))
		}
	}
	return Warning{}, false
}

// otherCA reports whether both servers check clients' certificates, but with different CAs. Package
// drift reports a server that checks none.
func otherCA(m, model member) bool {
	return len(m.CA.Certificates) > 0 && len(model.CA.Certificates) > 0 && !sameAuthorities(m.CA, model.CA)
}

func (c comparison) clientCA(m member) Warning {
	model := c.members[0]
	if !otherCA(m, model) || m.IgnoreCA && model.IgnoreCA || len(m.chain) == 0 {
		return Warning{}
	}
	const what = "clients with a certificate may be refused on %s: the server trusts other CAs than %s"
	w := Warning{What: fmt.Sprintf(what, m.Node, model.Node)}
	if c.ReplicationVerifies || !m.CA.Replaceable {
		change := fmt.Sprintf("put the CA certificates of %s on %s into %s", model.CA.Path, model.Node, m.CA.Path)
		return w.then(m, change, m.Reload)
	}
	return w.copy(m, model, "CA file", []transfer{{model.CA, m.CA.Path, public}}, m.Reload)
}

func (c comparison) rsaKeys(m member, copied Copy) Warning {
	model := c.members[0]
	var files []transfer
	replaceable := true
	for i, own := range m.RSAKeys[:min(len(m.RSAKeys), len(model.RSAKeys))] {
		if slices.ContainsFunc(copied.RSAKeys, func(n int) bool { return own.sharesFiles(m.RSAKeys[n]) }) {
			continue
		}
		if want := model.RSAKeys[i]; want.Served != "" && want.Served != own.Served {
			files = append(files, transfer{want.Private, own.Private.Path, private},
				transfer{want.Public, own.Public.Path, public})
			replaceable = replaceable && own.Private.Replaceable && own.Public.Replaceable
		}
	}
	if files == nil {
		return Warning{}
	}
	const what = "clients that have the RSA public key of %s in a file can't log in on %s without TLS: the keys differ"
	w := Warning{What: fmt.Sprintf(what, model.Node, m.Node)}
	if !replaceable {
		change := "put the RSA key pair of " + model.Node + " into the data directory, name it in the option file"
		return w.then(m, change, m.Restart)
	}
	return w.copy(m, model, "RSA key pair", files, m.Restart)
}

// CacheAdvice is no warning, because only the clients can follow it, and the server can't see
// whether they do. Filling the cache would take their passwords.
const CacheAdvice = "Java and Node.js clients need TLS or allowPublicKeyRetrieval=true, because a new primary's " +
	`caching_sha2_password cache is empty; see "Logins after a move" in docs/clients.md`

// CachesLogins reports whether [CacheAdvice] applies to the group.
func (g Group) CachesLogins() bool {
	return slices.ContainsFunc(g.Members, func(m Member) bool { return m.CachesLogins })
}

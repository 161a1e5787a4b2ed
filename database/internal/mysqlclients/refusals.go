package mysqlclients

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/rehearsal"
	"github.com/solevip/solevip/internal/problem"
)

// refusal is why a client would fail. The zero value admits it.
type refusal struct {
	needs       string // names the cause, not the client, so that many clients give one finding
	why, remedy string
}

// login is a client with the accounts that it gets here and on the primary. Either may be nil.
type login struct {
	dbstate.Client
	here, there *account
}

func (l login) changesAccount() bool { return l.there != nil && l.here != l.there }

// listLogins returns one login, or all that are possible from the address of a client without a user.
func (s *server) listLogins(c dbstate.Client) (logins []login) {
	name := s.names[c.Addr].name
	if c.User != "" {
		return []login{{c, s.chooseAccount(c.User, c.Addr, name), s.chooseAccount(c.User, c.Addr, c.Name)}}
	}
	namedThere := cmp.Or(c.Name, name) // without a session, the primary may not have shown the name
	seen := map[string]bool{}
	for _, a := range s.accounts {
		matches := s.dialect.matchesHost(a.host, c.Addr, name) || s.dialect.matchesHost(a.host, c.Addr, namedThere)
		if matches && !seen[a.user] {
			seen[a.user] = true
			here, there := s.chooseAccount(a.user, c.Addr, name), s.chooseAccount(a.user, c.Addr, namedThere)
			logins = append(logins, login{c, here, there})
		}
	}
	return logins
}

// findRefusals puts the clients without a user last, because a report is cut short, and port checks are
// among them.
func (s *server) findRefusals(clients []dbstate.Client) []dbstate.Finding {
	var known, unknown []dbstate.Finding
	seen := map[string]bool{"": true}
	for _, c := range clients {
		found, who := &unknown, c.Addr.String()
		if c.User != "" {
			found, who = &known, c.User+" from "+who
		}
		for _, r := range append(s.judgeClient(c), s.judgeLookUp(c)) {
			if !seen[r.needs] {
				seen[r.needs] = true
				text := "the client " + who + " would be refused, because " + r.why
				*found = append(*found, rehearsal.Lacks(problem.ClientRefused, r.needs, text, r.remedy))
			}
		}
	}
	return append(known, unknown...)
}

// judgeClient returns a result of each kind, so that one that cancels out hides no other. A client without
// a user is refused if it would lose any account, or could use none.
func (s *server) judgeClient(c dbstate.Client) (refusals []refusal) {
	logins, hasWayIn := s.listLogins(c), false
	if len(logins) == 0 {
		return []refusal{refuseHost(c)}
	}
	for _, l := range logins {
		if r := s.judgeChoice(l); r != (refusal{}) {
			return []refusal{r}
		}
		results := [3]refusal{s.judgeAccount(l), s.judgeTLS(l), s.judgeDatabase(l)}
		refusals, hasWayIn = append(refusals, results[:]...), hasWayIn || results == [3]refusal{}
	}
	if hasWayIn {
		return nil
	}
	return refusals
}

const rebuildRemedy = "the accounts or databases differ from the primary's; run solevip db rebuild on that node"

func refuseHost(c dbstate.Client) refusal {
	return refusal{"account for " + c.User + "@" + c.Addr.String(), "no account matches it", rebuildRemedy}
}

// judgeChoice finds a client whose address has another name here, and therefore another account.
func (s *server) judgeChoice(l login) refusal {
	if !l.changesAccount() || l.here != nil && s.areAlike(l.here, l.there) {
		return refusal{}
	}
	r := refusal{needs: "account " + l.there.String()}
	switch name := s.names[l.Addr].name; {
	case !s.resolvesNames:
		r.why = fmt.Sprintf("the account %s needs a host name, and skip_name_resolve is on", l.there)
		r.remedy = "remove skip_name_resolve from that server's option file, and restart the server"
	case l.Name == "":
		r.why = fmt.Sprintf("the name %s gives it the account %s instead of %s", name, l.here, l.there)
		r.remedy = "give all members the same skip_name_resolve, /etc/hosts and DNS servers"
	default:
		r.why = fmt.Sprintf("the address doesn't resolve to %s, which the account %s needs", l.Name, l.there)
		r.remedy = fmt.Sprintf("make %s and %s resolve to each other on that node", l.Addr, l.Name)
	}
	return r
}

// areAlike reports whether a client can't tell two accounts apart. Salted passwords always differ.
func (s *server) areAlike(a, b *account) bool {
	return a.secret == b.secret && slices.Equal(a.plugins, b.plugins) && a.sslType == b.sslType &&
		slices.Equal(s.grantsByName[a.String()], s.grantsByName[b.String()])
}

func (s *server) judgeAccount(l login) refusal {
	switch a := l.here; {
	case a == nil:
		return refuseHost(l.Client)
	case a.isLocked:
		return refusal{"unlocked " + a.String(), "the account " + a.String() + " is locked",
			"run ALTER USER " + a.String() + " ACCOUNT UNLOCK on the primary"}
	case a.isExpired:
		return refusal{"password of " + a.String(), "the password of " + a.String() + " has expired",
			"give that server the primary's default_password_lifetime, or set the password again on the primary"}
	}
	return refusal{}
}

func (s *server) judgeTLS(l login) refusal {
	a := l.here
	if a == nil {
		return refusal{}
	}
	isPlain := !l.TLS && l.User != "" // only a session shows TLS, and MariaDB needs performance_schema for that
	switch {
	case !s.offersTLS && (l.TLS || a.sslType != "" || s.requiresTLS):
		return refusal{"TLS", "the login needs TLS, which the server doesn't offer",
			"set ssl_cert and ssl_key on that server; solevip doctor shows how"}
	case l.TLS && s.hasExpiredCertificate:
		return refusal{"valid certificate", "the server's certificate has expired",
			"renew the certificate on that node; solevip doctor shows how"}
	case a.sslType != "" && a.sslType != "ANY" && !s.hasCA:
		return refusal{"ssl_ca", "the account " + a.String() + " requires a certificate, and the server has no ssl_ca",
			"give that server the primary's ssl_ca"}
	case isPlain && s.requiresTLS:
		return refusal{"logins without TLS", "require_secure_transport forbids its logins without TLS",
			"SET GLOBAL require_secure_transport = OFF on that server, and remove it from the option file"}
	case isPlain && a.sslType != "":
		return refusal{"no TLS for " + a.String(), "the account " + a.String() + " requires TLS",
			"run ALTER USER " + a.String() + " REQUIRE NONE on the primary"}
	case isPlain && slices.ContainsFunc(a.plugins, func(plugin string) bool { return s.lacksRSAKey[plugin] }):
		return refusal{"RSA key", "the server has no RSA key for a login without TLS",
			"give that server the primary's RSA key pair, and restart it; solevip doctor shows how"}
	}
	return refusal{}
}

func (s *server) judgeDatabase(l login) refusal {
	a, name := l.here, l.Database
	if a == nil || name == "" || name == "information_schema" {
		return refusal{}
	}
	grants := func(pattern string) bool { return matchesPattern(pattern, name) }
	switch {
	case !s.databases[name]:
		return refusal{"database " + name, "the database " + name + " is missing", rebuildRemedy}
	case a.hasRole || s.hasGlobalPrivilege[a.String()]:
	case slices.ContainsFunc(slices.Concat(s.grantedDatabases[a.user], s.grantedDatabases[""]), grants):
	default:
		return refusal{"privileges of " + a.String() + " in " + name, a.String() + " has no privilege in " + name,
			"repeat the GRANT on the primary; with MySQL, also compare activate_all_roles_on_login and mandatory_roles"}
	}
	return refusal{}
}

// judgeLookUp concerns every account, because the server looks an address up before its greeting.
func (s *server) judgeLookUp(c dbstate.Client) refusal {
	if !s.names[c.Addr].isSlow {
		return refusal{}
	}
	return refusal{"name lookups", fmt.Sprintf("the lookup of its host name takes over %v", lookUpTime),
		"correct /etc/resolv.conf on that node"}
}

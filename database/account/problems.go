package account

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// checkEvery is how often a server's accounts are compared with a file that hasn't changed.
const checkEvery = 5 * time.Second

// Condition is the state of a server's replication account.
type Condition struct {
	Primary bool
	InTable bool       // the password is still in the table of an earlier release
	Differs bool       // the server, or its replica's login, isn't as the file says
	Lockout string     // a rule of the operator's that members can't meet
	Crowded netip.Addr // from which several members connect
	// TLSDiffers says that the account must begin or cease to require TLS. No member is locked out for long.
	TLSDiffers bool
}

type finding struct {
	about    string // the content of the file
	at       time.Time
	problems []dbstate.Problem
}

// Problems are those that a look reports. A check that fails, as on a server without the account,
// finds none.
func (s *Store) Problems(check func() (Condition, error)) []dbstate.Problem {
	r, _ := s.read()
	about := fmt.Sprint(r.Made, r.Sources, r.Given)
	s.mu.Lock()
	last := s.finding
	s.mu.Unlock()
	if last.about == about && len(last.problems) == 0 && time.Since(last.at) < checkEvery {
		return nil
	}
	now := finding{about: about, at: time.Now()}
	if condition, err := check(); err == nil {
		now.problems = s.problems(condition, r.Secret)
		if condition.Crowded.IsValid() {
			now.problems = append(now.problems, dbstate.Problem{
				Code: problem.ReplicationAccount, Remedy: OwnAddressRemedy, Warns: true,
				Text: "several members connect from " + condition.Crowded.String() +
					", so none of them can replace another that has failed as the standby",
			})
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finding = now
	return now.problems
}

func (s *Store) problems(is Condition, secret Secret) []dbstate.Problem {
	p := dbstate.Problem{Code: problem.ReplicationAccount}
	switch {
	case is.Lockout != "" && s.Shared():
		p.Text, p.Remedy, p.Warns, p.Fixable = is.Lockout, CertificateRemedy, true, is.Differs
	case is.InTable && is.Differs:
		p.Text, p.Fixable = "the replication account is gone, as after a dump was loaded; solevip creates it", true
	case !s.Shared():
		return nil
	case is.InTable && is.Primary:
		p.Text = "the replication password is in the table solevip.account, and is valid from every address"
		p.Remedy, p.Verb = "to replace it, when all members run this release", "init"
	case is.InTable:
		return nil
	case secret.Password == "":
		p.Text, p.Fixable = "solevip is fetching the replication password from another member, to store it in "+s.path, true
		if is.Primary {
			p.Remedy, p.Verb = "if this persists, create a new password", "init"
		}
	case is.Differs:
		p.Text, p.Fixable = "the replication account doesn't match a member's current password, address or TLS requirement; solevip updates the account", true
	case is.TLSDiffers:
		p.Code, p.Fixable = problem.BeingFixed, true
		p.Text = "solevip makes the replication account require TLS, if the server offers it"
	default:
		return nil
	}
	return []dbstate.Problem{p}
}

// OwnAddressRemedy is what to do about members that connect from one address.
const OwnAddressRemedy = "let each member connect from an address of its own, without NAT"

// CertificateRemedy is what to do about a rule that asks members for a certificate.
const CertificateRemedy = "write cert_file and key_file under database.replication_tls, and reload"

// Postponed is the caution of a setup that leaves the password in its table.
func Postponed(why error) []dbstate.Problem {
	if why == nil {
		return nil
	}
	return []dbstate.Problem{{
		Code: problem.ReplicationAccount, Text: "the replication password stays in the table solevip.account for now: " + why.Error(),
		Remedy: "then run db init again",
	}}
}

// Renewal is the text of the step that replaces a user's password.
func (s *Store) Renewal(user string) string {
	return fmt.Sprintf("give %s a new password, which the members keep in %s; other replicas need an account of their own", user, s.path)
}

package cert

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// Notice is how long before a certificate's end people are told.
const Notice = 60 * 24 * time.Hour

// End is when a certificate stops to be good. What is connected then stays so, and what connects anew is refused.
type End struct {
	Of     string // whose it is
	At     time.Time
	Remedy string
	Fault  string // what keeps a renewal from being used; "" when nothing does
	// FaultProblem is Fault with its code and remedy; set both with [End.Faulty].
	FaultProblem problem.Problem
}

// Faulty returns the end with what keeps a certificate from being used.
func (e End) Faulty(what, remedy string) End {
	e.FaultProblem = problem.Problem{Code: problem.CertificateUnusable, What: what, Remedy: remedy}
	e.Fault = e.FaultProblem.String()
	return e
}

// Warning is what people should know now, with what to run; "" while there is time.
func (e End) Warning(now time.Time) string { return e.Problem(now).String() }

// Problem is [End.Warning] with a code; the zero value while there is time.
func (e End) Problem(now time.Time) problem.Problem {
	day, left := e.At.Format(time.DateOnly), e.At.Sub(now)
	p := problem.Problem{Code: problem.CertificateEnding, Remedy: e.Remedy}
	switch days := int(left / (24 * time.Hour)); {
	case left <= 0 && !e.At.IsZero(): // it comes first, because it ends the cluster's readiness
		return e.over()
	case e.Fault != "":
		return cmp.Or(e.FaultProblem, problem.Problem{Code: problem.CertificateUnusable, What: e.Fault})
	case left > Notice || e.At.Equal(NoEnd):
		return problem.Problem{}
	case days == 0:
		p.What = fmt.Sprintf("%s expires within a day, on %s", e.Of, day)
	default:
		p.What = fmt.Sprintf("%s expires on %s, in %d days", e.Of, day, days)
	}
	return p
}

func (e End) over() problem.Problem {
	what := fmt.Sprintf("%s expired on %s, so new connections fail", e.Of, e.At.Format(time.DateOnly))
	return problem.Problem{Code: problem.CertificateInvalid, What: what, Remedy: e.Remedy}
}

const askIssuer = "have the issuer renew the certificate, and install it with its key: no restart is needed"

// endOf is the end of one certificate, which may have been read from a file. own says that it is
// from solevip's authority.
func endOf(c *x509.Certificate, file string, own bool) End {
	e := End{At: c.NotAfter}
	name, option := c.Subject.CommonName, ""
	if g, err := guestOf(c); err == nil {
		option = " --cluster " + g.Cluster
	}
	e.Of = "the certificate of " + name
	e.Remedy = fmt.Sprintf("run solevip cert issue %s%s --renew beside ca.key, and put both files on %s: no restart is needed", name, option, name)
	if c.IsCA {
		e.Of = fmt.Sprintf("the certificate of the authority %q", name)
		e.Remedy = "run solevip cert init --renew beside ca.key, put ca.crt on every node, " +
			"and give it to the programs that connect"
	}
	switch {
	case own:
	case c.IsCA:
		e.Remedy = "get its successor from the issuer: see \"Your company's CA\" in docs/operation.md"
	default:
		e.Remedy = askIssuer
	}
	if file != "" {
		e.Of += " (" + file + ")"
	}
	return e
}

// firstEnd is the end of the certificate in a chain that ends first. Of several chains the best counts.
func firstEnd(chains [][]*x509.Certificate, files Files, authorities []*x509.Certificate) End {
	var best End
	for _, chain := range chains {
		own := ownIssuer(chain[0], authorities) != nil
		first := endOf(chain[0], files.Cert, own)
		for _, c := range chain[1:] {
			if !c.NotAfter.After(first.At) { // of two that end together the authority is renewed first
				first = endOf(c, files.Cert, own)
				if slices.ContainsFunc(authorities, c.Equal) {
					first = endOf(c, files.CA, own)
				}
			}
		}
		if first.At.After(best.At) {
			best = first
		}
	}
	return best
}

// settled is how long the files of a renewal may fail to fit together, while they are copied.
const settled = time.Minute

// End is when this node stops to be known to others: its own certificate's end, or its authority's. A renewal counts as
// soon as its files are there.
// For a certificate of solevip's own authority that is [NoEnd].
func (t *TLS) End() End { return t.withFault(&t.end) }

// EndForOthers is [TLS.End] for programs that check all dates, such as Prometheus and browsers.
func (t *TLS) EndForOthers() End { return t.withFault(&t.dated) }

// withFault returns one of the two ends, with the reason why the present files are not in use.
func (t *TLS) withFault(end *End) End {
	_, _ = t.current() // there is one since it was loaded
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.unused == nil || time.Since(t.since) <= settled {
		return *end
	}
	previous := "stays in use"
	if end.At.Before(NoEnd) {
		previous = "expires on " + end.At.Format(time.DateOnly)
	}
	what := fmt.Sprintf("the new certificate can't be used, and the previous one %s: %v", previous, t.unused)
	return end.Faulty(what, "copy both the certificate and its key to the node again")
}

// PeerEnd is when the certificate of the other side of a finished handshake stops being valid.
func (t *TLS) PeerEnd(state tls.ConnectionState) End {
	chains, _ := verifyNode(state.PeerCertificates, t.authorities, x509.ExtKeyUsageAny)
	return firstEnd(chains, Files{}, t.authorities)
}

// ErrOver is what a certificate that isn't good any more, or not yet, is refused with. Such an error says what to run.
var ErrOver = errors.New("a certificate has expired or is not valid yet")

// over has no time of day in its text, unlike its cause: so that a repetition is known as one.
type over struct {
	problem problem.Problem
	cause   error
}

func (o over) Error() string   { return o.problem.String() }
func (o over) Unwrap() []error { return []error{ErrOver, o.problem, o.cause} }

// Explain says what to run where a handshake, or the first read after it, failed because of a certificate's end: this node's, or the
// other side's; or because of another authority. Any other error stays as it is.
func (t *TLS) Explain(err error) error {
	if t == nil || err == nil {
		return err
	}
	now := time.Now()
	if end := t.End(); !now.Before(end.At) {
		return over{end.over(), err}
	}
	var chain []*x509.Certificate
	if failed, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		chain = failed.UnverifiedCertificates
	}
	err = t.ended(err, chain, now)
	switch {
	case errors.Is(err, ErrOver):
	case otherAuthority(err):
		return problem.Remedied(untrusted{err}, problem.CertificateUnusable,
			"the two nodes have different certificate authorities: run solevip cert init only once, "+
				"issue all certificates there, and give every node that ca.crt")
	case isAlert(err, "bad certificate"):
		return problem.Remedied(err, problem.CertificateUnusable, "the other node refuses this node's certificate: "+
			"give every node the same ca.crt, and see the reason in that node's log")
	case isAlert(err, "expired certificate"): // only release 0.5.0 and older send it
		return problem.Remedied(err, problem.CertificateInvalid, "check the other node's clock, and upgrade it")
	}
	return err
}

// isAlert reports whether the other side has sent an alert, for which crypto/tls exports no type.
func isAlert(err error, text string) bool {
	return strings.HasSuffix(err.Error(), "remote error: tls: "+text)
}

// untrusted shortens the library's error, which is several lines long.
type untrusted struct{ cause error }

func (u untrusted) Error() string { return "TLS certificate signed by an unknown authority" }
func (u untrusted) Unwrap() error { return u.cause }

// otherAuthority reports whether one side doesn't know who signed the other's certificate.
func otherAuthority(err error) bool {
	_, here := errors.AsType[x509.UnknownAuthorityError](err)
	return here || isAlert(err, "unknown certificate authority")
}

// ended is the error of a chain's verification, in our words where the reason is a certificate's time.
func (t *TLS) ended(err error, chain []*x509.Certificate, now time.Time) error {
	bad, invalid := errors.AsType[x509.CertificateInvalidError](err)
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	expired := invalid && bad.Reason == x509.Expired
	if len(chain) == 0 && expired {
		chain = append(chain, bad.Cert)
	}
	if len(chain) == 0 || !expired && !unknown {
		return err
	}
	path, trusted := pathOf(chain, t.authorities)
	if !trusted && expired && namesOwnIssuer(chain[0]) { // its dates don't matter
		return x509.UnknownAuthorityError{Cert: chain[0]}
	}
	if !trusted && expired { // x509 checks the dates first, and renewing would not help
		return fmt.Errorf("the certificate is not valid now, and the authority in %s did not sign it: %w", t.files.CA, err)
	}
	for _, c := range path {
		switch {
		case !trusted:
		case now.Before(c.NotBefore):
			return over{problem.Problem{
				Code: problem.CertificateInvalid, Remedy: "check the nodes' clocks",
				What: fmt.Sprintf("the certificate of %s is not valid before %s", c.Subject.CommonName, c.NotBefore.Format(time.RFC3339)),
			}, err}
		case now.After(c.NotAfter) || expired && c.Equal(bad.Cert):
			return over{endOf(c, "", false).over(), err}
		}
	}
	return err
}

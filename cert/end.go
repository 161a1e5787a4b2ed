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
	case e.Fault != "":
		return cmp.Or(e.FaultProblem, problem.Problem{Code: problem.CertificateUnusable, What: e.Fault})
	case left > Notice:
		return problem.Problem{}
	case left <= 0:
		return e.over()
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

// endOf is the end of one certificate, which may have been read from a file.
func endOf(c *x509.Certificate, file string) End {
	e := End{At: c.NotAfter}
	name, option := c.Subject.CommonName, ""
	if g, err := guestOf(c); err == nil {
		option = " --cluster " + g.Cluster
	}
	e.Of = "the certificate of " + name
	e.Remedy = fmt.Sprintf("run solevip cert issue %s%s --renew beside ca.key, and put both files on %s: no restart is needed", name, option, name)
	if c.IsCA {
		e.Of = fmt.Sprintf("the certificate of the authority %q", name)
		e.Remedy = "run solevip cert init --renew beside ca.key, put ca.crt on every node, reload the daemons one after the other, and then renew the nodes' certificates"
	}
	switch {
	case ours(c):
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
		first := endOf(chain[0], files.Cert)
		for _, c := range chain[1:] {
			if !c.NotAfter.After(first.At) { // of two that end together the authority is renewed first
				first = endOf(c, files.Cert)
				if slices.ContainsFunc(authorities, c.Equal) {
					first = endOf(c, files.CA)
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
func (t *TLS) End() End {
	_, _ = t.current() // there is one since it was loaded
	t.mu.Lock()
	defer t.mu.Unlock()
	end := t.end
	if t.unused != nil && time.Since(t.since) > settled {
		return end.Faulty(fmt.Sprintf("the new certificate can't be used, and the previous one expires on %s: %v", end.At.Format(time.DateOnly), t.unused), "copy both the certificate and its key to the node again")
	}
	return end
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
	if err = t.ended(err, chain, now); !errors.Is(err, ErrOver) && otherAuthority(err) {
		return problem.Remedied(untrusted{err}, problem.CertificateUnusable,
			"the two nodes have different certificate authorities: run solevip cert init only once, issue all certificates there, and give every node that ca.crt")
	}
	return err
}

// untrusted shortens the library's error, which is several lines long.
type untrusted struct{ cause error }

func (u untrusted) Error() string { return "TLS certificate signed by an unknown authority" }
func (u untrusted) Unwrap() error { return u.cause }

// otherAuthority reports whether one side doesn't know who signed the other's certificate. The
// other side says so by an alert, for which crypto/tls exports no type.
func otherAuthority(err error) bool {
	_, here := errors.AsType[x509.UnknownAuthorityError](err)
	return here || strings.HasSuffix(err.Error(), "remote error: tls: unknown certificate authority")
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
			return over{endOf(c, "").over(), err}
		}
	}
	return err
}

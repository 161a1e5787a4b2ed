package cert

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/host/input"
	"github.com/solevip/solevip/internal/problem"
)

func poolOf(all []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool
}

// chainOf returns the certificates of a pair from [input.KeyPair], which has parsed them before.
func chainOf(pair tls.Certificate) []*x509.Certificate {
	chain, _ := x509.ParseCertificates(bytes.Join(pair.Certificate, nil))
	return chain
}

// verifyChain verifies a chain's first certificate, with the others as intermediates.
func verifyChain(chain, authorities []*x509.Certificate, use x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	return chain[0].Verify(x509.VerifyOptions{Roots: poolOf(authorities), Intermediates: poolOf(chain[1:]), KeyUsages: []x509.ExtKeyUsage{use}})
}

// pathOf follows the signatures from a chain's first certificate, whatever the dates. It reports
// whether they lead to one of the authorities.
func pathOf(chain, authorities []*x509.Certificate) (path []*x509.Certificate, trusted bool) {
	known := slices.Concat(authorities, chain)
	for path = chain[:1:1]; ; {
		last := path[len(path)-1]
		if slices.ContainsFunc(authorities, last.Equal) {
			return path, true
		}
		i := slices.IndexFunc(known, func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubject, last.RawIssuer) && !slices.ContainsFunc(path, c.Equal) && last.CheckSignatureFrom(c) == nil
		})
		if i < 0 || len(path) > 8 { // the chain may be a stranger's
			return path, false
		}
		path = append(path, known[i])
	}
}

// whyRefused names the cause for which this node's own chain failed its verification.
func (t *TLS) whyRefused(chain []*x509.Certificate, err error) error {
	path, trusted := pathOf(chain, t.authorities)
	switch bad, invalid := errors.AsType[x509.CertificateInvalidError](err); {
	case invalid && bad.Reason == x509.IncompatibleUsage:
		return problem.Mistake("the extended key usage of the certificate or an intermediate is too narrow",
			"request a certificate for both server and client authentication (serverAuth, clientAuth)")
	case invalid && bad.Reason == x509.CANotAuthorizedForThisName:
		return problem.Remedied(err, problem.CertificateUnusable, "give the node a full name that the CA permits, "+
			"such as db1.example.com, and request a certificate with only permitted names")
	}
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown && !trusted && !namesOwnIssuer(chain[0]) {
		return problem.Remedied(err, problem.CertificateUnusable, fmt.Sprintf(
			"the chain ends before %q: append the intermediates to the certificate, and add the root to ca.crt", path[len(path)-1].Issuer))
	}
	return t.ended(err, chain, time.Now())
}

// ClientEnd is when a client's certificate for another service, such as etcd, stops being valid. The
// service may trust another authority than files.CA, so only a chain that leads there counts whole.
// It checks the dates of solevip's own certificates too.
func ClientEnd(files Files) (End, error) {
	pair, err := input.KeyPair(files.Cert, files.Key)
	if err != nil {
		return End{}, err
	}
	authorities, _ := input.Certificates(files.CA)
	chains, err := verifyChain(chainOf(pair), authorities, x509.ExtKeyUsageAny)
	if err != nil {
		path, _ := pathOf(chainOf(pair), authorities)
		chains = [][]*x509.Certificate{path}
	}
	end := firstEnd(chains, files, authorities)
	if end.At.Equal(pair.Leaf.NotAfter) && ownIssuer(pair.Leaf, authorities) == nil {
		end.Of, end.Remedy = "the certificate "+files.Cert, askIssuer
	}
	if uses := pair.Leaf.ExtKeyUsage; len(uses) > 0 && !slices.Contains(uses, x509.ExtKeyUsageClientAuth) && !slices.Contains(uses, x509.ExtKeyUsageAny) {
		end = end.Faulty(files.Cert+" doesn't allow client authentication", "request a certificate with the extended key usage clientAuth")
	}
	return end, nil
}

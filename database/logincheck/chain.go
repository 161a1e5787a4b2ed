package logincheck

import (
	"bytes"
	"crypto/x509"
	"slices"
	"time"
)

// chain is a server's certificate, followed by those of its issuers that the server sends.
type chain []*x509.Certificate

func parseAll(all [][]byte) (out []*x509.Certificate) {
	for _, der := range all {
		if c, err := x509.ParseCertificate(der); err == nil {
			out = append(out, c)
		}
	}
	return out
}

// chainOf orders the served certificates, and drops those that sign none of the others.
func chainOf(served [][]byte) (out chain) {
	rest := parseAll(served)
	for next := 0; next >= 0 && len(rest) > 0; {
		last := rest[next]
		out, rest = append(out, last), slices.Delete(rest, next, next+1)
		next = slices.IndexFunc(rest, func(c *x509.Certificate) bool { return !selfSigned(last) && signs(c, last) })
	}
	return out
}

// signs checks the signature alone. CheckSignatureFrom would refuse a self-signed server certificate.
func signs(issuer, c *x509.Certificate) bool {
	return bytes.Equal(issuer.RawSubject, c.RawIssuer) &&
		issuer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

func selfSigned(c *x509.Certificate) bool { return signs(c, c) }

// top is the certificate that a client must verify with its own CA file.
func (c chain) top() *x509.Certificate {
	if n := len(c); n > 1 && selfSigned(c[n-1]) {
		return c[n-2]
	}
	return c[len(c)-1]
}

// sameCA reports whether one CA verifies both chains. Known are further certificates, which may
// include that CA's. Without it, and without key identifiers, only the names can be compared.
func sameCA(a, b chain, known []*x509.Certificate) bool {
	x, y := a.top(), b.top()
	if selfSigned(x) && selfSigned(y) {
		return x.Equal(y)
	}
	for _, ca := range slices.Concat(a, b, known) {
		if first, second := signs(ca, x), signs(ca, y); first || second {
			return first && second
		}
	}
	unidentified := len(x.AuthorityKeyId) == 0 || len(y.AuthorityKeyId) == 0
	return bytes.Equal(x.RawIssuer, y.RawIssuer) && (unidentified || bytes.Equal(x.AuthorityKeyId, y.AuthorityKeyId))
}

// omitted returns the intermediate certificate that c needs, and that only the other chain has.
func (c chain) omitted(other chain) *x509.Certificate {
	for _, ca := range other[1:] {
		if !selfSigned(ca) && signs(ca, c.top()) {
			return ca
		}
	}
	return nil
}

// invalid returns the first certificate that is expired or not yet valid, or nil.
func (c chain) invalid(now time.Time) *x509.Certificate {
	for _, one := range c {
		if now.Before(one.NotBefore) || now.After(one.NotAfter) {
			return one
		}
	}
	return nil
}

// sameAuthorities compares two CA files by names and keys, so a renewed CA is no difference.
func sameAuthorities(a, b File) bool {
	identities := func(f File) (out []string) {
		for _, c := range parseAll(f.Certificates) {
			out = append(out, string(c.RawSubject)+string(c.RawSubjectPublicKeyInfo))
		}
		slices.Sort(out)
		return slices.Compact(out)
	}
	return slices.Equal(identities(a), identities(b))
}

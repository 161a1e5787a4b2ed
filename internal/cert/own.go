package cert

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"slices"
	"time"
)

// solevip's own certificates are valid from noStart until NoEnd. Earlier releases wrote real dates,
// which the nodes ignore. RFC 5280, section 4.1.2.5, defines NoEnd as "no expiration date".
var (
	noStart = time.Unix(0, 0).UTC()
	NoEnd   = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
)

// authorityPrefix begins the name of an authority that [Init] has made.
const authorityPrefix = "solevip "

const authorityUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign

// isOwnAuthority reports whether [Init] has made an authority. The name alone doesn't decide,
// because a company may give the same name to an authority that it dedicates to the cluster.
func isOwnAuthority(c *x509.Certificate) bool {
	key, isECDSA := c.PublicKey.(*ecdsa.PublicKey)
	return namesOwnIssuer(c) && bytes.Equal(c.RawSubject, c.RawIssuer) &&
		isECDSA && key.Curve == elliptic.P256() && c.MaxPathLenZero && c.KeyUsage == authorityUsage &&
		c.CheckSignatureFrom(c) == nil
}

// namesOwnIssuer reports whether a certificate's issuer has a name like those that [Init] gives.
// That proves nothing, and serves only to choose a remedy.
func namesOwnIssuer(c *x509.Certificate) bool {
	name := c.Issuer
	return len(name.Names) == 2 && len(name.Organization) == 1 &&
		name.CommonName == authorityPrefix+name.Organization[0]
}

// ownIssuer returns the authority that has signed a certificate, if that is one of solevip's own.
// Otherwise it returns nil.
func ownIssuer(c *x509.Certificate, authorities []*x509.Certificate) *x509.Certificate {
	i := slices.IndexFunc(authorities, func(ca *x509.Certificate) bool {
		return bytes.Equal(c.RawIssuer, ca.RawSubject) && isOwnAuthority(ca) && c.CheckSignatureFrom(ca) == nil
	})
	if i < 0 {
		return nil
	}
	return authorities[i]
}

// undated returns a copy that is valid at any time. Its signature still verifies, because that
// covers the raw bytes.
func undated(c *x509.Certificate) *x509.Certificate {
	always := *c
	always.NotBefore, always.NotAfter = time.Time{}, NoEnd
	return &always
}

// verifyNode is [verifyChain] between nodes. It ignores the dates of solevip's own authority and of
// its certificates, so the chains that it returns for those end at [NoEnd].
func verifyNode(chain, authorities []*x509.Certificate, use x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	if ca := ownIssuer(chain[0], authorities); ca != nil {
		chain, authorities = []*x509.Certificate{undated(chain[0])}, []*x509.Certificate{undated(ca)}
	}
	return verifyChain(chain, authorities, use)
}

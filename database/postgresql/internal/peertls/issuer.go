package peertls

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"slices"
	"strings"
	"time"
)

// Bindable reports whether both pgx and libpq can bind a login to a certificate. The binding uses
// the hash function of the certificate's signature (RFC 5929, section 4.1).
func Bindable(c *x509.Certificate) bool {
	return slices.Contains([]x509.SignatureAlgorithm{
		x509.MD5WithRSA, x509.SHA1WithRSA, x509.SHA256WithRSA, x509.SHA384WithRSA, x509.SHA512WithRSA,
		x509.SHA256WithRSAPSS, x509.SHA384WithRSAPSS, x509.SHA512WithRSAPSS,
		x509.ECDSAWithSHA1, x509.ECDSAWithSHA256, x509.ECDSAWithSHA384, x509.ECDSAWithSHA512,
	}, c.SignatureAlgorithm)
}

// libpqBinds reports whether a certificate has any RSA or ECDSA signature. That includes some that
// Go doesn't know, such as RSA-PSS with OpenSSL's default salt length. Ed25519 names no hash function.
func libpqBinds(c *x509.Certificate) bool {
	var outer struct {
		Signed    asn1.RawValue
		Algorithm pkix.AlgorithmIdentifier
	}
	if _, err := asn1.Unmarshal(c.Raw, &outer); err != nil {
		return false
	}
	const rsa, ecdsa = "1.2.840.113549.1.1.", "1.2.840.10045.4."
	id := outer.Algorithm.Algorithm.String()
	return strings.HasPrefix(id, rsa) || strings.HasPrefix(id, ecdsa)
}

// findIssuer returns the one among some certificates that has signed leaf, or nil. It returns nil too
// if libpq would refuse either for its dates.
func findIssuer(leaf *x509.Certificate, known [][]byte, now time.Time) *x509.Certificate {
	current := func(c *x509.Certificate) bool { return !now.Before(c.NotBefore) && now.Before(c.NotAfter) }
	for _, der := range known {
		c, err := x509.ParseCertificate(der)
		if err != nil || !bytes.Equal(c.RawSubject, leaf.RawIssuer) || !current(c) || !current(leaf) {
			continue
		}
		err = c.CheckSignature(leaf.SignatureAlgorithm, leaf.RawTBSCertificate, leaf.Signature)
		if err == nil || errors.Is(err, x509.ErrUnsupportedAlgorithm) { // libpq checks it in any case
			return c
		}
	}
	return nil
}

// systemRoots returns the certificates of this machine's trust store that have signed leaf.
func systemRoots(leaf *x509.Certificate) (roots [][]byte) {
	chains, _ := leaf.Verify(x509.VerifyOptions{}) // with an error there are none
	for _, chain := range chains {
		roots = append(roots, chain[len(chain)-1].Raw)
	}
	return roots
}

// trustedPEM marks a certificate as trusted for servers, as "openssl x509 -addtrust serverAuth" does.
// OpenSSL then ends a chain there, even if that is an intermediate certificate.
func trustedPEM(c *x509.Certificate) string {
	serverAuth := asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 3, 1}
	uses, _ := asn1.Marshal(struct{ Trust []asn1.ObjectIdentifier }{[]asn1.ObjectIdentifier{serverAuth}}) // a constant
	return string(pem.EncodeToMemory(&pem.Block{Type: "TRUSTED CERTIFICATE", Bytes: slices.Concat(c.Raw, uses)}))
}

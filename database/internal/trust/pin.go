package trust

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/servercert"
)

// pin is what a member's node has reported of its server's certificate.
type pin struct {
	Leaf      []byte `json:"leaf,omitempty"`      // in DER; nil if the server offers no TLS
	Ephemeral bool   `json:"ephemeral,omitempty"` // the server makes another one at each start
	// CA is the text of a file with which OpenSSL verifies Leaf between From and Until, or "".
	CA    string       `json:"ca,omitempty"`
	From  time.Time    `json:"from,omitzero"`
	Until time.Time    `json:"until,omitzero"`
	Names []netip.Addr `json:"names,omitempty"` // the addresses in Leaf
}

func pinOf(f logincheck.Facts) pin {
	if len(f.Chain) == 0 {
		return pin{}
	}
	p := pin{Leaf: f.Chain[0], Ephemeral: f.Ephemeral}
	leaf, err := x509.ParseCertificate(p.Leaf)
	if err != nil || p.Ephemeral {
		return p
	}
	for _, ip := range leaf.IPAddresses {
		at, _ := netip.AddrFromSlice(ip)
		p.Names = append(p.Names, at.Unmap())
	}
	p.From, p.Until = leaf.NotBefore, leaf.NotAfter
	issuer := findIssuer(leaf, slices.Concat(f.Chain, f.Cert.Certificates, f.CA.Certificates))
	switch {
	case issuer == nil:
	case isSelfSigned(issuer):
		p.CA = string(servercert.Encode(issuer.Raw))
		p.From = slices.MaxFunc([]time.Time{p.From, issuer.NotBefore}, time.Time.Compare)
		p.Until = slices.MinFunc([]time.Time{p.Until, issuer.NotAfter}, time.Time.Compare)
	default:
		p.CA = crossSign(issuer, leaf)
	}
	return p
}

// findIssuer returns the certificate that has signed a leaf, which may be the leaf itself. It returns
// nil if OpenSSL may refuse the two, because a replica must not be given a check that it can't pass.
// Of several with one key, it takes the one that ends last.
func findIssuer(leaf *x509.Certificate, candidates [][]byte) (found *x509.Certificate) {
	for _, der := range candidates {
		c, err := x509.ParseCertificate(der)
		if err == nil && issues(c, leaf) && (found == nil || c.NotAfter.After(found.NotAfter)) {
			found = c
		}
	}
	if found != nil {
		return found
	}
	chains, _ := leaf.Verify(x509.VerifyOptions{CurrentTime: leaf.NotBefore}) // with the machine's roots
	if len(chains) > 0 && len(chains[0]) > 1 && issues(chains[0][1], leaf) {
		return chains[0][1]
	}
	return nil
}

func issues(issuer, leaf *x509.Certificate) bool {
	if key, isRSA := issuer.PublicKey.(*rsa.PublicKey); isRSA && key.N.BitLen() < 2048 {
		return false
	}
	const forServers = x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment | x509.KeyUsageKeyAgreement
	if leaf.KeyUsage != 0 && leaf.KeyUsage&forServers == 0 || !suitsServers(leaf) || !suitsServers(issuer) {
		return false
	}
	if issuer.Equal(leaf) {
		return isSelfSigned(leaf)
	}
	// OpenSSL takes a leaf with its issuer's name for a self-signed one.
	if bytes.Equal(leaf.RawSubject, leaf.RawIssuer) || !bytes.Equal(leaf.RawIssuer, issuer.RawSubject) {
		return false
	}
	return leaf.CheckSignatureFrom(issuer) == nil
}

func suitsServers(c *x509.Certificate) bool {
	anyUse := len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0
	return len(c.UnhandledCriticalExtensions) == 0 &&
		(anyUse || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth))
}

func isSelfSigned(c *x509.Certificate) bool {
	return bytes.Equal(c.RawSubject, c.RawIssuer) &&
		c.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

// crossSign returns a CA file for a leaf of an intermediate CA, or "". OpenSSL needs a chain that ends
// in a root, and the server may not name the real one. So a root whose key is thrown away signs the
// intermediate's key, and only for the leaf's names, because that CA may be a public one.
func crossSign(issuer, leaf *x509.Certificate) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return ""
	}
	// A leaf may identify its issuer by that one's issuer and serial number, so both stay.
	root := &x509.Certificate{
		RawSubject: issuer.RawIssuer, NotBefore: leaf.NotBefore, NotAfter: leaf.NotAfter,
		BasicConstraintsValid: true, IsCA: true, KeyUsage: x509.KeyUsageCertSign,
	}
	cross := *root
	cross.RawSubject, cross.SubjectKeyId = issuer.RawSubject, issuer.SubjectKeyId
	cross.SerialNumber = issuer.SerialNumber
	limitToNames(&cross, leaf)
	rootDER, err1 := x509.CreateCertificate(rand.Reader, root, root, key.Public(), key)
	crossDER, err2 := x509.CreateCertificate(rand.Reader, &cross, root, issuer.PublicKey, key)
	if err1 != nil || err2 != nil {
		return ""
	}
	return string(servercert.Encode(crossDER, rootDER))
}

// limitToNames sets the name constraints of RFC 5280, section 4.2.1.10. No public CA issues a
// certificate without names.
func limitToNames(ca, leaf *x509.Certificate) {
	if len(leaf.DNSNames) == 0 { // OpenSSL would apply a constraint to the common name
		return
	}
	for _, name := range leaf.DNSNames {
		ca.PermittedDNSDomains = append(ca.PermittedDNSDomains, strings.TrimPrefix(name, "*."))
	}
	for _, ip := range append([]net.IP{net.IPv4zero.To4(), net.IPv6zero}, leaf.IPAddresses...) {
		alone := &net.IPNet{IP: ip, Mask: net.CIDRMask(8*len(ip), 8*len(ip))}
		ca.PermittedIPRanges = append(ca.PermittedIPRanges, alone)
	}
}

// Receiver is the strongest check of its source that a replica's server can pass.
type Receiver struct {
	TLS bool
	// CA is the text of the file for the source's certificate, or "" for no check.
	CA string
	// ChecksAddress says that the certificate must name the source's address.
	ChecksAddress bool
	// Flaw says what keeps a replica from verifying the source. It is [NoFlaw] with a CA, except for
	// [NoAddress].
	Flaw Flaw
}

// Flaw is a property of a server's certificate.
type Flaw int

// The flaws.
const (
	NoFlaw    Flaw = iota
	NoFile         // the server has no certificate, or only an ephemeral one
	NoIssuer       // its CA is unknown, or OpenSSL would refuse it
	OutOfDate      // it has expired, or is not valid yet
	NoAddress      // MySQL does without the address; MariaDB then also accepts a source without TLS
)

func (p pin) receiver(source netip.Addr, now time.Time) Receiver {
	switch {
	case p.Leaf == nil || p.Ephemeral:
		return Receiver{TLS: p.Leaf != nil, Flaw: NoFile}
	case p.CA == "":
		return Receiver{TLS: true, Flaw: NoIssuer}
	case now.Before(p.From) || now.After(p.Until):
		return Receiver{TLS: true, Flaw: OutOfDate}
	case !slices.Contains(p.Names, source.Unmap()):
		return Receiver{TLS: true, CA: p.CA, Flaw: NoAddress}
	}
	return Receiver{TLS: true, CA: p.CA, ChecksAddress: true}
}

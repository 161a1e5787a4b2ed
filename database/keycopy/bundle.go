package keycopy

import (
	"bytes"
	"context"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/logincheck"
)

// Bundle has a server's generated files. Members send it to each other as JSON. It contains private
// keys, so it is never shown. It has no paths, because the receiver chooses those.
type Bundle struct {
	Server Pair `json:"server,omitzero"`
	// CA and Client are MySQL's. The CA's key and the client's files are missing if an operator has
	// removed or changed them.
	CA     Pair         `json:"ca,omitzero"`
	Client Pair         `json:"client,omitzero"`
	RSA    map[int]Pair `json:"rsa,omitempty"` // by the index in [logincheck.Facts.RSAKeys]
}

// Pair is the text of two PEM files: a certificate or a public key, and its private key.
type Pair struct {
	Public  []byte `json:"public,omitempty"`
	Private []byte `json:"private,omitempty"`
}

// MySQL generates these files beside its CA's certificate, and has no settings for them.
const caKeyName, clientCertName, clientKeyName = "ca-key.pem", "client-cert.pem", "client-key.pem"

// Collect reads the files that a server offers. A private key is included only if it belongs to a
// generated certificate or public key, so no setting or link makes another file travel.
func Collect(ctx context.Context, server Server) (b Bundle, err error) {
	f, err := server.Logins(ctx)
	if err != nil {
		return b, err
	}
	if f.OffersCertificate(time.Now()) {
		b.Server = readPair(f.Data, f.Cert.Path, f.Key.Path)
		if f.Cert.Maker == logincheck.MySQL {
			b.CA, b.Client = readAuthority(f)
		}
		if b.checkCertificate(f) != nil {
			b = Bundle{}
		}
	}
	b.RSA = map[int]Pair{}
	for i, key := range f.RSAKeys {
		if !key.IsOffered() {
			continue
		}
		if pair := readPair(f.Data, key.Public.Path, key.Private.Path); pair.checkRSA(key) == nil {
			b.RSA[i] = pair
		}
	}
	return b, nil
}

// readAuthority returns MySQL's CA, and the client certificate that MySQL has generated with it.
func readAuthority(f logincheck.Facts) (ca, client Pair) {
	dir := filepath.Dir(f.CA.Path)
	if ca = readPair(f.Data, f.CA.Path, filepath.Join(dir, caKeyName)); ca.certificate() == nil {
		ca.Private = nil
	}
	path := filepath.Join(dir, clientCertName)
	client = readPair(f.Data, path, filepath.Join(dir, clientKeyName))
	if f.Data.Read(path).Maker != logincheck.MySQL || !ca.signs(client.certificate()) {
		return ca, Pair{}
	}
	return ca, client
}

func readPair(data logincheck.DataDir, public, private string) Pair {
	return Pair{Public: readPEM(data, public), Private: readPEM(data, private)}
}

const fileLimit = 64 << 10 // bytes

// onlyPEM matches a key, or certificates, without any other text.
var onlyPEM = regexp.MustCompile(`^(-----BEGIN [A-Z ]+ KEY-----[\w+/=\s]+-----END [A-Z ]+-----|` +
	`(\s*-----BEGIN CERTIFICATE-----[\w+/=\s]+-----END CERTIFICATE-----)+)\s*\x00?$`)

// readPEM returns nil for a file that can't be read, or has something else in it.
func readPEM(data logincheck.DataDir, path string) []byte {
	file, err := confine.To(string(data)).Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, fileLimit))
	text = bytes.TrimPrefix(text, []byte(logincheck.SnakeoilMark))
	if err != nil || !onlyPEM.Match(text) {
		return nil
	}
	return text
}

func blockOf(text []byte) []byte {
	if block, _ := pem.Decode(text); block != nil {
		return block.Bytes
	}
	return nil
}

// certificate returns nil unless the private key belongs to the certificate.
func (p Pair) certificate() *x509.Certificate {
	both, _ := tls.X509KeyPair(p.Public, p.Private)
	return both.Leaf
}

func (p Pair) signs(c *x509.Certificate) bool {
	ca, err := x509.ParseCertificate(blockOf(p.Public))
	return err == nil && c != nil && ca.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

var errMismatch = errors.New("the primary's files don't match what its server has loaded")

// checkCertificate fails unless a server with these files would serve what the sender does.
func (b Bundle) checkCertificate(sender logincheck.Facts) error {
	both, err := tls.X509KeyPair(b.Server.Public, b.Server.Private)
	if err != nil || !slices.EqualFunc(both.Certificate, sender.Cert.Certificates, bytes.Equal) ||
		sender.Cert.Maker == logincheck.MySQL && !b.CA.signs(both.Leaf) {
		return errMismatch
	}
	return nil
}

// checkRSA fails unless the pair is the one that the sender has loaded.
func (p Pair) checkRSA(sender logincheck.RSAKey) error {
	private, err := x509.ParsePKCS8PrivateKey(blockOf(p.Private))
	if err != nil {
		private, err = x509.ParsePKCS1PrivateKey(blockOf(p.Private)) // from a MySQL with OpenSSL 1
	}
	key, isRSA := private.(*rsa.PrivateKey)
	public, _ := x509.ParsePKIXPublicKey(blockOf(p.Public))
	if err != nil || !isRSA || !key.PublicKey.Equal(public) ||
		!bytes.Equal(blockOf(p.Public), sender.Public.PublicKey) {
		return errMismatch
	}
	return nil
}

func (p Pair) files(public, private string) []file {
	return []file{{filepath.Base(public), p.Public, 0o644}, {filepath.Base(private), p.Private, 0o600}}
}

// certificateFiles lists the files that a replica gets with the certificate.
func (b Bundle) certificateFiles(own logincheck.Facts, maker logincheck.Maker) fileSet {
	cert, key := own.CopyPaths()
	if maker == logincheck.Snakeoil {
		b.Server.Public = slices.Concat([]byte(logincheck.SnakeoilMark), b.Server.Public)
	}
	set := fileSet{dir: filepath.Dir(cert), files: b.Server.files(cert, key)}
	set.needsRoot = cert == own.SpareCert && confine.IsRoots(cert)
	if maker != logincheck.MySQL {
		return set
	}
	// An operator may have removed, locked or replaced the files that the server doesn't need.
	ownCA, ownClient := readAuthority(own)
	ca := b.CA.files(own.CA.Path, caKeyName)
	if b.CA.Private == nil || ownCA.Private == nil {
		ca = ca[:1]
	}
	set.files = append(set.files, ca...)
	if b.Client.Public != nil && ownClient.Public != nil {
		set.files = append(set.files, b.Client.files(clientCertName, clientKeyName)...)
	}
	return set
}

package logincheck

import (
	"bytes"
	"encoding/pem"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/solevip/solevip/database/servercert"
)

// Maker is the program that has generated a file by itself. It is empty for an operator's file.
type Maker string

// The programs that generate certificates and keys.
const (
	MySQL    Maker = "mysql"
	Snakeoil Maker = "ssl-cert" // Debian's package
	Solevip  Maker = "solevip"
)

const (
	snakeoilName = "ssl-cert-snakeoil.pem"
	// SnakeoilMark begins a copy of a snakeoil certificate, which has another name. It disappears
	// when an operator overwrites the file. Programs ignore the text before a PEM block.
	SnakeoilMark = "# solevip copied this snakeoil certificate from the primary.\n"
)

var mysqlName = regexp.MustCompile(`^MySQL_Server_.+_Auto_Generated_(CA|Server|Client)_Certificate$`)

// makerOf judges a file by its content.
func makerOf(f File, text []byte) Maker {
	blocks, all := bytes.Count(text, []byte("-----BEGIN ")), parseAll(f.Certificates)
	// A key has no name. MySQL ends the files that it writes with a zero byte, and openssl doesn't.
	if blocks == 1 && f.Valid && len(f.Certificates) == 0 && bytes.HasSuffix(text, []byte("\n\x00")) {
		return MySQL
	}
	maker := likelyMaker(all)
	if blocks != len(all) || blocks > 1 && maker != Solevip {
		return ""
	}
	if maker != Snakeoil || bytes.HasPrefix(text, []byte(SnakeoilMark)) {
		return maker
	}
	if target, _ := filepath.EvalSymlinks(f.Path); filepath.Base(target) == snakeoilName {
		return Snakeoil
	}
	return ""
}

// likelyMaker judges a chain without its file. That is no proof of Snakeoil, because an operator can
// make a certificate like those of make-ssl-cert's template.
func likelyMaker(all chain) Maker {
	if len(all) == 0 {
		return ""
	}
	switch first, c := all[0], all[len(all)-1]; {
	case mysqlName.MatchString(first.Subject.CommonName) && mysqlName.MatchString(first.Issuer.CommonName):
		return MySQL
	case !bytes.Equal(first.RawSubjectPublicKeyInfo, c.RawSubjectPublicKeyInfo):
		return "" // solevip keeps the key when it issues a certificate for a new member's address
	case !selfSigned(c):
		return ""
	case servercert.IsOwn(c):
		return Solevip
	case len(c.Subject.Names) == 1 && c.BasicConstraintsValid && !c.IsCA && c.KeyUsage == 0 &&
		len(c.DNSNames) <= 1 && len(c.IPAddresses) == 0:
		return Snakeoil
	}
	return ""
}

// hasGeneratedCertificate reports whether an operator has had no part in what the server serves
// now, or will serve after a reload.
func (f Facts) hasGeneratedCertificate() bool {
	if f.Cert.Maker == "" || likelyMaker(chainOf(f.Chain)) == "" || !f.Key.Valid || f.Key.Encrypted {
		return false
	}
	if f.Cert.Maker == MySQL {
		return f.CA.Maker == MySQL
	}
	return !f.VerifiesItself
}

// OffersCertificate reports whether other members may get the server's certificate with its key.
func (f Facts) OffersCertificate(now time.Time) bool {
	return f.hasGeneratedCertificate() && f.Serves(f.Cert) && chainOf(f.Chain).invalid(now) == nil
}

// Serves reports whether the server has loaded its certificate file, and whether that file ends with
// the same certificate as another. Before it may come one for the member's own address.
func (f Facts) Serves(other File) bool {
	own, theirs := f.Cert.Certificates, other.Certificates
	return len(f.Chain) > 0 && len(own) > 0 && len(theirs) > 0 &&
		bytes.Equal(f.Chain[0], own[0]) && bytes.Equal(own[len(own)-1], theirs[len(theirs)-1])
}

// CopyPaths returns where a copy of the primary's certificate and key belongs, or empty strings.
func (f Facts) CopyPaths() (cert, key string) {
	files := []File{f.Cert, f.Key}
	if f.Cert.Maker == MySQL {
		files = append(files, f.CA)
	}
	if replaceableTogether(files...) {
		return f.Cert.Path, f.Key.Path
	}
	return f.SpareCert, f.SpareKey
}

// replaceableTogether reports whether the files can be exchanged in one step.
func replaceableTogether(files ...File) bool {
	return !slices.ContainsFunc(files, func(f File) bool {
		return !f.Replaceable || filepath.Dir(f.Path) != filepath.Dir(files[0].Path)
	})
}

func (k RSAKey) sharesFiles(other RSAKey) bool { return k.Private.Path == other.Private.Path }

func (k RSAKey) isGenerated() bool { return k.Private.Maker == MySQL && k.Public.Maker == MySQL }

// IsOffered reports whether other members may get the pair.
func (k RSAKey) IsOffered() bool {
	served, _ := pem.Decode([]byte(k.Served))
	return k.isGenerated() && served != nil && bytes.Equal(served.Bytes, k.Public.PublicKey)
}

// Copy says which of the primary's generated files a replica lacks, and may take.
type Copy struct {
	Certificate bool
	RSAKeys     []int // indexes of [Facts.RSAKeys]
}

// IsEmpty reports whether there is nothing to copy.
func (c Copy) IsEmpty() bool { return !c.Certificate && len(c.RSAKeys) == 0 }

// String names what is copied.
func (c Copy) String() string {
	switch {
	case !c.Certificate:
		return "RSA key pair"
	case len(c.RSAKeys) == 0:
		return "certificate"
	}
	return "certificate and RSA key pair"
}

// PlanCopy leaves out whatever an operator has made, on either server.
func PlanCopy(own, primary Facts, now time.Time) (c Copy) {
	target, _ := own.CopyPaths()
	c.Certificate = primary.OffersCertificate(now) && own.hasGeneratedCertificate() && target != "" &&
		(own.Cert.Maker == MySQL) == (primary.Cert.Maker == MySQL) && !own.Serves(primary.Cert)
	for i, key := range own.RSAKeys[:min(len(own.RSAKeys), len(primary.RSAKeys))] {
		// By default MySQL's two plugins share their files.
		shared := slices.ContainsFunc(own.RSAKeys[:i], key.sharesFiles)
		want := primary.RSAKeys[i]
		differs := want.Served != key.Served || !bytes.Equal(want.Public.PublicKey, key.Public.PublicKey)
		if differs && !shared && want.IsOffered() && key.isGenerated() && replaceableTogether(key.Private, key.Public) {
			c.RSAKeys = append(c.RSAKeys, i)
		}
	}
	return c
}

// lacksCertificate reports whether db init would give the server its first certificate file.
func (f Facts) lacksCertificate() bool {
	return f.HandshakeError == "" && (f.Ephemeral || f.Chain == nil && (!f.Cert.Valid || f.Cert.Maker != ""))
}

// PlanSetup is [PlanCopy] for db init, which first makes a certificate for a server without one.
func PlanSetup(own, primary Facts, now time.Time) Copy {
	c := PlanCopy(own, primary, now)
	c.Certificate = c.Certificate || own.lacksCertificate() && !own.VerifiesItself && primary.OffersCertificate(now)
	return c
}

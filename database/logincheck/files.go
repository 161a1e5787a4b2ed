package logincheck

import (
	"bytes"
	"encoding/pem"
	"errors"
	"io"
	"io/fs"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/solevip/solevip/database/internal/confine"
)

// File is a PEM file that a server's settings name. A fix copies only a Valid file, and overwrites
// only a Replaceable one.
type File struct {
	Path         string   `json:"path,omitempty"`
	Certificates [][]byte `json:"certificates,omitempty"` // in DER
	PublicKey    []byte   `json:"public_key,omitempty"`   // in DER
	Maker        Maker    `json:"maker,omitempty"`
	Valid        bool     `json:"valid,omitempty"`     // the server's user can read PEM from it
	Encrypted    bool     `json:"encrypted,omitempty"` // another server would not start without the passphrase
	// Replaceable says that the file is in a directory of the server's user, and survives a rebuild.
	Replaceable bool `json:"replaceable,omitempty"`
}

// DataDir is a server's data directory. Files are read with the rights of its owner.
type DataDir string

const fileLimit = 1 << 20 // bytes

var (
	// machineWide matches files that other programs use too, such as Debian's snakeoil certificate.
	machineWide = regexp.MustCompile(`^/(etc/(ssl|pki|letsencrypt)|usr/(share|lib))/`)
	// kept matches the files of a data directory that all drivers keep in a rebuild or a rewind.
	kept = regexp.MustCompile(`^[^/]+\.(pem|crt|key)$`)
)

// Read describes the file that a setting names. A relative path begins in the data directory.
func (d DataDir) Read(path string) File {
	if path == "" {
		return File{}
	}
	if !filepath.IsAbs(path) {
		path = filepath.Join(string(d), path)
	}
	f := File{Path: filepath.Clean(path)}
	var text []byte
	file, err := confine.To(string(d)).Open(f.Path)
	if err == nil {
		defer file.Close()
		text, _ = io.ReadAll(io.LimitReader(file, fileLimit)) // a part of a file counts for what it has
	}
	text = bytes.TrimPrefix(text, []byte("\ufeff")) // as OpenSSL does
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		f.Encrypted = f.Encrypted || block.Type == "ENCRYPTED PRIVATE KEY" || block.Headers["DEK-Info"] != ""
		if f.Valid = true; block.Type == "CERTIFICATE" {
			f.Certificates = append(f.Certificates, block.Bytes)
		} else if block.Type == "PUBLIC KEY" {
			f.PublicKey = block.Bytes
		}
	}
	f.Maker = makerOf(f, text)
	if name, outside := filepath.Rel(string(d), f.Path); outside == nil && filepath.IsLocal(name) {
		f.Replaceable = kept.MatchString(name) && (f.Valid || errors.Is(err, fs.ErrNotExist))
	} else {
		f.Replaceable = f.Valid && !machineWide.MatchString(f.Path) && d.SharesOwner(filepath.Dir(f.Path))
	}
	return f
}

// SharesOwner reports whether another directory belongs to the server's user, too.
func (d DataDir) SharesOwner(dir string) bool {
	user, _, err1 := confine.To(string(d)).IDs()
	owner, err2 := confine.OwnerNow(dir)
	return err1 == nil && err2 == nil && owner == user
}

// Owner returns the name of the server's system user, or else its number.
func (d DataDir) Owner() (string, error) {
	uid, _, err := confine.To(string(d)).IDs()
	if u, unknown := user.LookupId(strconv.Itoa(uid)); unknown == nil {
		return u.Username, err
	}
	return strconv.Itoa(uid), err
}

// ReplaceInPlace directs a new certificate to the files that the server uses now, if that is safe.
// Otherwise it returns false, and the driver must choose other files.
func (f *Facts) ReplaceInPlace() bool {
	if f.Chain == nil || !f.Cert.Replaceable || !f.Key.Replaceable || f.Cert.Path == f.Key.Path {
		return false
	}
	f.NewCert, f.NewKey, f.Load = f.Cert.Path, f.Key.Path, f.Reload
	return true
}

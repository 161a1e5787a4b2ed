package scaffold

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/host/input"
)

// UpdateCopies replaces the copies that init made of a certificate that has just been renewed, so
// that the nodes' directories can be deployed again. It returns the files that it replaced.
// Without a Cert, renewed is the authority itself.
func UpdateCopies(renewed cert.Files) (updated []string, err error) {
	authority := signer(filepath.Dir(renewed.CA))
	source := cmp.Or(renewed.Cert, renewed.CA)
	current := readCertificate(source)
	for _, path := range possibleCopies(filepath.Dir(renewed.CA), filepath.Base(source)) {
		chain, _ := input.Certificates(path)
		bundle := renewed.Key == "" && len(chain) > 1
		if bundle || !slices.ContainsFunc(chain, func(old *x509.Certificate) bool { return supersedes(current, old, authority) }) {
			continue
		}
		if renewed.Key != "" {
			key := strings.TrimSuffix(path, ".crt") + ".key"
			if readBlock(key) == nil { // An encrypted key must not be replaced by a plain one.
				return updated, fmt.Errorf("%s is not a readable PEM file", key)
			}
			if err := overwrite(key, renewed.Key); err != nil {
				return updated, err
			}
			updated = append(updated, key)
		}
		if err := overwrite(path, source, intermediates(authority, chain)...); err != nil {
			return updated, err
		}
		updated = append(updated, path)
	}
	return updated, nil
}

// intermediates returns what must follow a new certificate of an authority, in PEM form: that
// authority unless it is a root, and the other authorities of an earlier certificate's chain.
func intermediates(authority *x509.Certificate, earlier []*x509.Certificate) (text []byte) {
	for _, c := range append([]*x509.Certificate{authority}, earlier...) {
		outdated := c != authority && bytes.Equal(c.RawSubject, authority.RawSubject)
		if c.IsCA && !outdated && !bytes.Equal(c.RawSubject, c.RawIssuer) {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
		}
	}
	return text
}

// CheckIssuer fails if a node's directory has a certificate from another authority than the one in
// dir. The node's peers would refuse a certificate that is renewed there.
func CheckIssuer(dir string) error {
	authority := signer(dir)
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		node, _ := strings.CutSuffix(e.Name(), ".crt")
		path := filepath.Join(dir, "..", node, e.Name())
		if authority == nil || !slices.Contains(possibleCopies(dir, e.Name()), path) {
			continue
		}
		chain, err := input.Certificates(path)
		if err == nil && !slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return !c.IsCA && c.CheckSignatureFrom(authority) == nil }) {
			return fmt.Errorf("%s is from another certificate authority than the one in %s", path, dir)
		}
	}
	return nil
}

// possibleCopies lists where init puts an authority's certificate of that file name: in the nodes'
// directories of the same cluster, and in those of the clusters that use it as shared arbiters.
func possibleCopies(authority, name string) []string {
	tenantName := ledgerCA
	if name != cert.AuthorityCert {
		tenantName = strings.ReplaceAll(ledgerCert, "{node}", strings.TrimSuffix(name, ".crt"))
	}
	if abs, err := filepath.Abs(authority); err != nil || filepath.Base(abs) != authorityDir {
		return nil
	}
	cluster := filepath.Join(authority, "..")
	paths := clusterdir.InFolders(cluster, name)
	entries, _ := os.ReadDir(authority)
	for _, tenant := range entries {
		if tenant.IsDir() {
			tenantDir := filepath.Join(cluster, "..", tenant.Name())
			paths = append(paths, clusterdir.InFolders(tenantDir, tenantName)...)
		}
	}
	return paths
}

// supersedes reports whether old is another certificate of the same authority for the same subject.
func supersedes(current, old, authority *x509.Certificate) bool {
	return current != nil && old != nil && authority != nil && !old.Equal(current) &&
		old.Subject.String() == current.Subject.String() && fmt.Sprint(old.URIs) == fmt.Sprint(current.URIs) &&
		old.CheckSignatureFrom(authority) == nil
}

// signer returns the certificate of an authority's directory, or nil if its key is not there.
func signer(dir string) *x509.Certificate {
	pair, _ := input.KeyPair(filepath.Join(dir, cert.AuthorityCert), filepath.Join(dir, cert.AuthorityKey))
	return pair.Leaf
}

// readCertificate returns nil unless the file holds exactly one certificate.
func readCertificate(path string) *x509.Certificate {
	c, _ := x509.ParseCertificate(readBlock(path))
	return c
}

// readBlock returns nil unless the file holds exactly one PEM block.
func readBlock(path string) []byte {
	text, _ := input.PEM(path)
	block, rest := pem.Decode(text)
	if block == nil || len(bytes.TrimSpace(rest)) > 0 {
		return nil
	}
	return block.Bytes
}

// overwrite writes in place, which keeps the owner and the mode of the file.
func overwrite(path, source string, suffix ...byte) error {
	content, err := os.ReadFile(source)
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(content, suffix...), 0o600)
}

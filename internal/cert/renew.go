package cert

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Renew replaces a node's certificate and key, in the directory of its authority, by new ones for the same names; where
// addresses are given, for those. A node that was admitted from another cluster is renewed by the cluster's name; for one of the
// authority's own it is "".
func Renew(dir, cluster, node string, addresses ...string) (Files, error) {
	f := filesOf(dir, cluster, node)
	what := "renew the certificate of " + node
	ca, caKey, err := authority(dir)
	if err != nil {
		return Files{}, fmt.Errorf("%s: %w", what, err)
	}
	old, err := readCertificate(f.Cert)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Files{}, fmt.Errorf("%s: %s does not exist: to create it, leave --renew out", what, f.Cert)
	case err != nil:
		return Files{}, fmt.Errorf("%s: %w", what, err)
	case old.IsCA || old.Subject.CommonName != node:
		return Files{}, fmt.Errorf("%s: %s belongs to %q", what, f.Cert, old.Subject.CommonName)
	}
	tmpl, err := template(old.Subject)
	if err != nil {
		return Files{}, err
	}
	tmpl.KeyUsage, tmpl.ExtKeyUsage = old.KeyUsage, old.ExtKeyUsage
	tmpl.DNSNames, tmpl.IPAddresses, tmpl.URIs = old.DNSNames, old.IPAddresses, old.URIs
	if nameless := len(old.URIs) == 0 && old.VerifyHostname(node) != nil; nameless || len(addresses) > 0 {
		if err := reachedAt(tmpl, addresses); err != nil {
			return Files{}, fmt.Errorf("%s: %w", what, err)
		}
	}
	der, key, err := sign(tmpl, ca, caKey)
	if err != nil {
		return Files{}, fmt.Errorf("%s: %w", what, err)
	}
	next := Files{Cert: f.Cert + ".new", Key: f.Key + ".new"}
	if err := clear(next.Cert, next.Key); err != nil {
		return Files{}, fmt.Errorf("%s: %w", what, err)
	}
	if err := writePair(next.Cert, der, next.Key, key); err != nil {
		return Files{}, fmt.Errorf("%s: %w", what, err)
	}
	// Each file is the old one or the new one, never a part. A daemon that looks between the two goes on with what it has.
	if err := os.Rename(next.Key, f.Key); err != nil {
		return Files{}, fmt.Errorf("%s: %w", what, err)
	}
	return f, os.Rename(next.Cert, f.Cert)
}

// RenewAuthority gives the authority in dir a certificate without an end, for the same key and name: whatever it signed
// stays good, and it doesn't matter which nodes have the new one already.
func RenewAuthority(dir string) (Files, error) {
	old, key, err := authority(dir)
	if err != nil {
		return Files{}, fmt.Errorf("renew the authority: %w", err)
	}
	if !isOwnAuthority(old) {
		return Files{}, fmt.Errorf("renew the authority: solevip did not make %q; have its issuer renew it", old.Subject)
	}
	der, err := signItself(old.Subject, key)
	if err != nil {
		return Files{}, fmt.Errorf("renew the authority: %w", err)
	}
	path := filepath.Join(dir, AuthorityCert)
	if err := errors.Join(clear(path+".new"), writeNew(path+".new", "CERTIFICATE", der)); err != nil {
		return Files{}, fmt.Errorf("renew the authority: %w", err)
	}
	return Files{CA: path}, os.Rename(path+".new", path)
}

// clear removes what a renewal that was interrupted has left.
func clear(paths ...string) error {
	for _, p := range paths {
		if err := os.Remove(p); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// RenewAll renews the certificates of all nodes in an authority's directory, including other
// clusters' nodes, or only those of one such cluster. It first renews an authority of solevip's that
// has an end. After an error it returns what it has renewed.
func RenewAll(dir, cluster string) (renewed []Files, err error) {
	ca, _, err := authority(dir)
	if err != nil {
		return nil, fmt.Errorf("renew the certificates: %w", err)
	}
	own, _ := fs.Glob(os.DirFS(dir), "*.crt")
	guests, _ := fs.Glob(os.DirFS(dir), "*/*.crt")
	var holders []Guest
	for _, path := range append(own, guests...) {
		folder, name := filepath.Split(path)
		g := Guest{strings.TrimSuffix(folder, "/"), strings.TrimSuffix(name, ".crt")}
		c, err := readCertificate(filepath.Join(dir, path))
		if foreign := err == nil && (c.IsCA || c.Subject.CommonName != g.Node); !foreign && (cluster == "" || cluster == g.Cluster) {
			holders = append(holders, g)
		}
	}
	if len(holders) == 0 {
		return nil, fmt.Errorf("renew the certificates: %s has no node's certificate", filepath.Join(dir, cluster))
	}
	if isOwnAuthority(ca) && ca.NotAfter.Before(NoEnd) {
		f, err := RenewAuthority(dir)
		if err != nil {
			return nil, err
		}
		renewed = append(renewed, f)
	}
	for _, g := range holders {
		f, err := Renew(dir, g.Cluster, g.Node)
		if err != nil {
			return renewed, err
		}
		renewed = append(renewed, f)
	}
	return renewed, nil
}

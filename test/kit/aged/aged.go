// Package aged makes certificates old, for tests of what is said before and after their end. It knows an authority's
// directory as package cert makes it, and nothing else.
package aged

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Certificate has a certificate end at another time, with the lifetime that release 0.5.0 gave it. The file is
// below the directory of its authority, and may be the authority's own.
func Certificate(dir, file string, end time.Time) error {
	old, err := certificate(filepath.Join(dir, file))
	if err != nil {
		return err
	}
	ca, err := certificate(filepath.Join(dir, "ca.crt"))
	if err != nil {
		return err
	}
	block, err := read(filepath.Join(dir, "ca.key"))
	if err != nil {
		return err
	}
	key, err := x509.ParseECPrivateKey(block)
	if err != nil {
		return err
	}
	old.NotBefore, old.NotAfter = end.AddDate(-2, 0, 0), end
	if old.IsCA {
		old.NotBefore = end.AddDate(-10, 0, 0)
	}
	der, err := x509.CreateCertificate(rand.Reader, old, ca, old.PublicKey, key)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, file)
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		return err
	}
	return errors.Join(os.Chtimes(path, old.NotBefore, old.NotBefore), os.Chtimes(strings.TrimSuffix(path, "crt")+"key", old.NotBefore, old.NotBefore))
}

// Company turns an authority that has issued nothing yet into a company's, whose dates count.
func Company(dir string) error {
	path := filepath.Join(dir, "ca.crt")
	pair, err := tls.LoadX509KeyPair(path, filepath.Join(dir, "ca.key"))
	if err != nil {
		return err
	}
	ca := pair.Leaf
	ca.RawSubject, ca.Subject.CommonName = nil, "Example CA"
	der, err := x509.CreateCertificate(rand.Reader, ca, ca, ca.PublicKey, pair.PrivateKey)
	if err != nil {
		return err
	}
	return os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600)
}

// Server answers on loopback with a node's certificate that ended an hour ago, as a node does that was started before, until it
// is closed.
func Server(dir, node string) (net.Listener, error) {
	if err := Certificate(dir, node+".crt", time.Now().Add(-time.Hour)); err != nil {
		return nil, err
	}
	old, err := tls.LoadX509KeyPair(filepath.Join(dir, node+".crt"), filepath.Join(dir, node+".key"))
	if err != nil {
		return nil, err
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{old}})
	if err != nil {
		return nil, err
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_ = c.(*tls.Conn).Handshake() // who dialled hangs up
			c.Close()
		}
	}()
	return l, nil
}

func certificate(path string) (*x509.Certificate, error) {
	b, err := read(path)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(b)
}

func read(path string) ([]byte, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(b)
	if block == nil {
		return nil, fmt.Errorf("%s is no PEM file", path)
	}
	return block.Bytes, nil
}

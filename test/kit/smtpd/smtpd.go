// Package smtpd runs a real mail server, aiosmtpd, for tests: with STARTTLS or TLS and a password, or with neither.
//
// It owns the server's process and what it took. The server delivers nowhere.
package smtpd

import (
	"bufio"
	"bytes"
	"crypto/x509"
	_ "embed"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
)

//go:embed smtpd.py
var program []byte

// Debian's, whose python3-aiosmtpd it is.
const python = "/usr/bin/python3"

// What the server wants with TLS.
const Username, Password = "solevip", "s3cret"

// Mail is what the server took.
type Mail struct {
	From, HELO, User, Data string
	To                     []string
	TLS                    bool
}

// Server is a mail server at work.
type Server struct {
	Addr string // with the port
	CA   []byte // in PEM form; also the file CAFile
	// CAFile is for a configuration.
	CAFile string

	cmd   *exec.Cmd
	mu    sync.Mutex
	mails []Mail
}

// CertName is a name in the server's certificate, besides the address 127.0.0.1.
const CertName = "example.com"

// Start runs a server with the encryption starttls, implicit or none until the test ends. It skips the test where
// the server isn't installed.
func Start(t testing.TB, encryption string) *Server {
	t.Helper()
	return StartAt(t, encryption, "127.0.0.1")
}

// StartAt runs one at another address, by way of a command such as ip netns exec NAME.
func StartAt(t testing.TB, encryption, address string, by ...string) *Server {
	t.Helper()
	if err := exec.Command(python, "-c", "import aiosmtpd").Run(); err != nil {
		need.Missing(t, "python3-aiosmtpd is not installed: run test/setup.sh")
	}
	dir := t.TempDir()
	file := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	cert, key := certificate(t)
	s := &Server{CA: cert, CAFile: file("cert.pem", cert)}
	command := append(by, python, file("smtpd.py", program), encryption, s.CAFile, file("key.pem", key), address)
	s.cmd = exec.Command(command[0], command[1:]...)
	var says bytes.Buffer
	s.cmd.Stderr = &says
	out, err := s.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 1<<20)
	if !lines.Scan() {
		s.Stop()
		t.Fatalf("the mail server doesn't start: %s", &says)
	}
	s.Addr = address + ":" + strings.TrimSpace(lines.Text())
	go s.take(lines)
	return s
}

func (s *Server) take(lines *bufio.Scanner) {
	for lines.Scan() {
		var m Mail
		if err := json.Unmarshal(lines.Bytes(), &m); err != nil {
			m.Data = fmt.Sprintf("not understood: %v: %s", err, lines.Text())
		}
		s.mu.Lock()
		s.mails = append(s.mails, m)
		s.mu.Unlock()
	}
}

// Stop ends the server.
func (s *Server) Stop() {
	_ = s.cmd.Process.Kill() // it may have ended
	_ = s.cmd.Wait()         // killed
}

// Mails are those that it took.
func (s *Server) Mails() []Mail {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]Mail(nil), s.mails...)
}

// Await waits until it took so many.
func (s *Server) Await(t testing.TB, n int) []Mail {
	t.Helper()
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		if mails := s.Mails(); len(mails) >= n {
			return mails
		}
		if time.Since(began) > 30*time.Second {
			t.Fatalf("the mail server took %d mails, want %d: %+v", len(s.Mails()), n, s.Mails())
		}
	}
}

// certificate is one for 127.0.0.1 that signed itself, and its key: that of Go's own test server.
func certificate(t testing.TB) (cert, key []byte) {
	t.Helper()
	web := httptest.NewUnstartedServer(nil)
	web.StartTLS()
	defer web.Close()
	der, err := x509.MarshalPKCS8PrivateKey(web.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

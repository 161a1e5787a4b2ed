//go:build linux

package systemd

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/test/manual"
	"github.com/solevip/solevip/test/nspawn"
)

const webhookAddress = "10.1.0.9"

// webhook is the power API that the README describes. It really switches the lab's machines.
type webhook struct {
	mu  sync.Mutex
	off []string
}

// switchedOff lists the targets of all power-off requests, in order.
func (h *webhook) switchedOff() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.off)
}

// startWebhook takes the requests and answers from the README's text. It also saves the two files
// that the README asks for on the workstation.
func (s *site) startWebhook() *webhook {
	h, mux := &webhook{}, http.NewServeMux()
	login := manual.Quoted(s.t, "Authorization: ")
	answers := map[bool]string{true: manual.Quoted(s.t, `{"power": "on`), false: manual.Quoted(s.t, `{"power": "off`)}
	handle := func(request string, act func(w http.ResponseWriter, node string) error) {
		mux.HandleFunc(strings.Replace(manual.Quoted(s.t, request), "db1", "{node}", 1), func(w http.ResponseWriter, r *http.Request) {
			if "Authorization: "+r.Header.Get("Authorization") != login {
				w.WriteHeader(http.StatusUnauthorized)
			} else if err := act(w, r.PathValue("node")); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})
	}
	handle("GET /db1", func(w http.ResponseWriter, node string) error {
		_, err := fmt.Fprint(w, answers[s.lab.Powered(node)])
		return err
	})
	handle("POST /db1/on", func(_ http.ResponseWriter, node string) error { return s.lab.PowerOn(node) })
	handle("POST /db1/off", func(_ http.ResponseWriter, node string) error {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.off = append(h.off, node)
		return s.lab.PowerOff(node)
	})

	ca := s.serveBehindGateway(mux)
	s.run(nspawn.Client, fmt.Sprintf("echo '%s' >%s; echo '%s' >%s", ca, manual.Quoted(s.t, "power-ca"), login, manual.Quoted(s.t, "power.headers")))
	return h
}

// serveBehindGateway serves HTTPS inside the lab's network, and returns the certificate as PEM.
func (s *site) serveBehindGateway(handler http.Handler) []byte {
	public, private, err := ed25519.GenerateKey(nil)
	s.must(err)
	template := &x509.Certificate{NotAfter: time.Now().Add(24 * time.Hour), IPAddresses: []net.IP{net.ParseIP(webhookAddress)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	s.must(err)

	namespace, err := s.lab.AddDeviceAddress(webhookAddress)
	s.must(err)
	listener, err := inNamespace(namespace, func() (net.Listener, error) {
		return tls.Listen("tcp", webhookAddress+":443", &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}})
	})
	s.must(err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler}}
	server.Start()
	s.t.Cleanup(server.Close) // waits for a request that may still switch a machine on
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

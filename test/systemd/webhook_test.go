package systemd

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/nspawn"
)

const webhookAddress = "10.1.0.9"

// webhook is the power API that the example of a MySQL pair describes. It really switches the lab's machines.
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

// startWebhook also saves the two files that the example asks for on the workstation.
func (s *site) startWebhook() *webhook {
	quoted := func(prefix string) string { return manual.Quoted(s.t, manual.Examples, prefix) }
	login := quoted("Authorization: ")
	h, ca := s.serveWebhook(login)
	s.run(nspawn.Client, fmt.Sprintf("echo '%s' >%s; echo '%s' >%s", ca, quoted("power-ca"), login, quoted("power.headers")))
	return h
}

const trustedCA = "/etc/ssl/certs/power.pem"

// startOpenWebhook needs no login, and the members' systems trust its certificate.
func (s *site) startOpenWebhook() *webhook {
	h, ca := s.serveWebhook("Authorization: ")
	s.must(s.onAll(members, fmt.Sprintf("mkdir -p /etc/ssl/certs; echo '%s' >%s", ca, trustedCA)))
	return h
}

// serveWebhook takes the requests and answers from the example's text.
func (s *site) serveWebhook(login string) (_ *webhook, ca []byte) {
	h, mux := &webhook{}, http.NewServeMux()
	answers := map[bool]string{true: manual.Quoted(s.t, manual.Examples, `{"power": "on`), false: manual.Quoted(s.t, manual.Examples, `{"power": "off`)}
	handle := func(request string, act func(w http.ResponseWriter, node string) error) {
		mux.HandleFunc(strings.Replace(manual.Quoted(s.t, manual.Examples, request), "db1", "{node}", 1), func(w http.ResponseWriter, r *http.Request) {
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

	return h, s.serveBehindGateway(mux)
}

// serveBehindGateway serves HTTPS inside the lab's network, and returns the certificate as PEM.
func (s *site) serveBehindGateway(handler http.Handler) []byte {
	public, private, err := ed25519.GenerateKey(nil)
	s.must(err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "power"}, NotAfter: time.Now().Add(24 * time.Hour), IPAddresses: []net.IP{net.ParseIP(webhookAddress)}}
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

package fencing

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/solevip/solevip/fence/webhook"
	"github.com/solevip/solevip/internal/network/web"
	"github.com/solevip/solevip/test/kit/need"
)

func TestTheWebhook(t *testing.T) {
	for node := range 2 {
		states := [2]int{1, 1}
		pdu := serve(t, (*httptest.Server).StartTLS, func(w http.ResponseWriter, r *http.Request) {
			var command struct{ Outputs []struct{ ID, Action int } }
			switch user, password, _ := r.BasicAuth(); {
			case user != "fence" || password != "s3cret":
				w.WriteHeader(http.StatusUnauthorized)
			case r.URL.Path != "/netio.json", r.Method == "POST" && json.NewDecoder(r.Body).Decode(&command) != nil:
				w.WriteHeader(http.StatusBadRequest)
			default:
				for _, o := range command.Outputs {
					states[o.ID-1] = o.Action
				}
				fmt.Fprintf(w, `{"Outputs":[{"ID":1,"State":%d,"Action":6},{"ID":2,"State":%d,"Action":6}]}`, states[0], states[1])
			}
		})
		dir := etc(t.TempDir())
		dir.write("pdu.headers", shown(t, "A webhook", secretLine))
		local := strings.NewReplacer(shown(t, "A webhook", `https://(.*?)/`), pdu.address(), shown(t, "A webhook", `fingerprint: (\w+)`), web.Fingerprint(pdu.Certificate()))
		h := dir.devices(t, local.Replace(shown(t, "A webhook", yamlBlock)))[node].Webhook
		d := must(webhook.New(webhook.Options{
			URL: h.URL, Method: h.Method, Body: h.Body, Fingerprint: h.Fingerprint, Timeout: h.Timeout,
			Headers: http.Header{h.Headers[0].Name: {h.Headers[0].Value.Reveal()}},
			Status:  &webhook.Status{URL: h.Status.URL, Method: h.Status.Method, Off: h.Status.Off},
		}))
		expectFence(t, d, "")
		pdu.locked(func() {
			if states[node] != 0 || states[1-node] != 1 {
				t.Errorf("after fencing db%d the outlets are %v", node+1, states)
			}
		})
		expectPowerOn(t, d)
		expectNoGuess(t, d, pdu)
	}
}

// hasDigest verifies a login with SHA-256 (RFC 7616 §3.4.1).
func hasDigest(r *http.Request) bool {
	given := map[string]string{}
	for _, m := range regexp.MustCompile(`(\w+)="?([^",]*)`).FindAllStringSubmatch(r.Header.Get("Authorization"), -1) {
		given[m[1]] = m[2]
	}
	hash := func(parts ...string) string {
		return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(parts, ":"))))
	}
	return given["response"] == hash(hash("admin:plug:s3cret"), "60dc", given["nc"], given["cnonce"], "auth", hash(r.Method, r.RequestURI))
}

func TestTheScript(t *testing.T) {
	need.Programs(t, "curl")
	on := true
	plug := serve(t, (*httptest.Server).Start, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !hasDigest(r):
			w.Header().Set("WWW-Authenticate", `Digest qop="auth", realm="plug", nonce="60dc", algorithm=SHA-256`)
			w.WriteHeader(http.StatusUnauthorized)
		case r.RequestURI == "/rpc/Switch.GetStatus?id=0":
			fmt.Fprintf(w, `{"id":0, "source":"http", "output": %v, "apower":0.0}`, on)
		case r.URL.Path == "/rpc/Switch.Set" && r.FormValue("id") == "0":
			fmt.Fprintf(w, `{"was_on":%v}`, on)
			on = r.FormValue("on") != "false"
		default:
			http.NotFound(w, r)
		}
	})
	dir := etc(t.TempDir())
	dir.write("fence-plug.sh", shown(t, "A script", shellBlock))
	s := dir.devices(t, shown(t, "A script", yamlBlock))[0].Script
	if !s.OffMustSucceed {
		t.Error("the example's status would be believed without a successful off")
	}
	s.Args[0] = plug.address()
	d := scriptDevice(s)
	expectFence(t, d, "exit status 1") // without the password
	dir.write("plug.netrc", shown(t, "A script", secretLine)+"\n")
	expectFence(t, d, "")
	plug.locked(func() {
		if on {
			t.Error("the plug is still on")
		}
	})
	expectFence(t, d, "") // already off
	expectPowerOn(t, d)
	expectNoGuess(t, d, plug)
}

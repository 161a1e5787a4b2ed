package agent

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/test/kit/tier"
)

// The tests of this file run Debian's agents for hypervisors against servers of ours that play their APIs.

// guest is a virtual machine.
type guest struct {
	mu      sync.Mutex
	state   string // in the words of the API
	off     string // its state without power
	running string
	halting string    // on its way there; "" where the API knows no such state
	refused bool      // the service answers each request with its error for a wrong password
	stuck   bool      // it takes the command, and does nothing
	stops   time.Time // when it is off, after a command
	orders  int
}

func (g *guest) now() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.stops.IsZero() && time.Now().After(g.stops) {
		g.state, g.stops = g.off, time.Time{}
	}
	if !g.stops.IsZero() && g.halting != "" {
		return g.halting
	}
	return g.state
}

// stop takes a moment, as on a real hypervisor.
func (g *guest) stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.orders++
	if g.stuck {
		return
	}
	g.stops = time.Now().Add(300 * time.Millisecond)
}

// api serves on 127.0.0.1, and returns the options of an agent for it.
func api(t *testing.T, serve func(r *http.Request) (code int, answer string)) Options {
	t.Helper()
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		code, answer := serve(r)
		w.WriteHeader(code)
		io.WriteString(w, answer)
	}))
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	host, port, _ := strings.Cut(s.Listener.Addr().String(), ":")
	return Options{
		Values:  map[string]string{"ip": host, "ipport": port, "ssl_insecure": "1", "username": "fence", "plug": "101", "power_wait": "0"},
		Secrets: map[string]string{"password": password},
	}
}

// proxmox plays a cluster of two hosts, of which the second has the guest 101.
func proxmox(t *testing.T, g *guest) Options {
	g.running, g.off = "running", "stopped"
	const vm = "/api2/json/nodes/pve2/qemu/101/status/"
	o := api(t, func(r *http.Request) (int, string) {
		path := r.Method + " " + r.URL.Path
		if path != "POST /api2/json/access/ticket" && !strings.HasPrefix(r.Header.Get("Cookie"), "PVEAuthCookie=a-ticket") {
			return http.StatusUnauthorized, ""
		}
		switch path {
		case "POST /api2/json/access/ticket":
			if r.PostFormValue("username") != "fence" || r.PostFormValue("password") != password {
				return http.StatusUnauthorized, `{"data":null}`
			}
			return http.StatusOK, `{"data":{"ticket":"a-ticket","CSRFPreventionToken":"a-token"}}`
		case "GET /api2/json/nodes":
			return http.StatusOK, `{"data":[{"node":"pve1"},{"node":"pve2"}]}`
		case "GET /api2/json/nodes/pve1/qemu":
			return http.StatusOK, `{"data":[]}`
		case "GET /api2/json/nodes/pve2/qemu":
			return http.StatusOK, fmt.Sprintf(`{"data":[{"vmid":101,"name":"db1","status":%q}]}`, g.now())
		case "GET " + vm + "current":
			return http.StatusOK, fmt.Sprintf(`{"data":{"status":%q}}`, g.now())
		case "POST " + vm + "stop":
			g.stop()
			return http.StatusOK, `{"data":"UPID:pve2:1"}`
		}
		return http.StatusInternalServerError, `{"data":null}`
	})
	o.Values["pve_node_auto"] = "1"
	return o
}

// vsphere plays a vCenter with the guest 101.
func vsphere(t *testing.T, g *guest) Options {
	g.running, g.off = "POWERED_ON", "POWERED_OFF"
	return api(t, func(r *http.Request) (int, string) {
		path := r.Method + " " + r.URL.Path
		if user, pass, _ := r.BasicAuth(); user != "fence" || pass != password {
			return http.StatusUnauthorized, `{"value":{"messages":[{"default_message":"Authentication required."}]}}`
		}
		switch {
		case path == "POST /rest/com/vmware/cis/session":
			return http.StatusOK, `{"value":"a-session"}`
		case path == "DELETE /rest/com/vmware/cis/session":
			return http.StatusOK, ""
		case r.Header.Get("vmware-api-session-id") != "a-session":
			return http.StatusUnauthorized, ""
		case path == "GET /rest/vcenter/vm" && r.FormValue("filter.names") == "101":
			return http.StatusOK, fmt.Sprintf(`{"value":[{"vm":"vm-7","name":"101","power_state":%q}]}`, g.now())
		case path == "GET /rest/vcenter/vm":
			return http.StatusOK, `{"value":[]}`
		case path == "POST /rest/vcenter/vm/vm-7/power/stop":
			g.stop()
			return http.StatusOK, ""
		}
		return http.StatusNotFound, ""
	})
}

func TestHypervisorsCutAGuest(t *testing.T) {
	tier.Lab(t)
	installed(t)
	for name, play := range map[string]func(*testing.T, *guest) Options{"fence_pve": proxmox, "fence_vmware_rest": vsphere} {
		t.Run(name, func(t *testing.T) {
			m := described(t, name)
			g := &guest{}
			o := play(t, g)
			g.state = g.running
			d, err := New(m, o)
			if err != nil {
				t.Fatal(err)
			}
			if err := d.Validate(t.Context()); err != nil {
				t.Errorf("validate: %v", err)
			}
			if r := run(t, d); r.Outcome != fence.Off || g.now() != g.off || g.orders != 1 {
				t.Errorf("a running guest: %+v; it is %s after %d commands", r, g.now(), g.orders)
			}

			// A guest that was off before may have been saved, and come back as it was.
			if d, err = New(m, o); err != nil {
				t.Fatal(err)
			}
			if r := run(t, d); r.Outcome != fence.Unknown || !errors.Is(r.Err, fence.ErrGuess) {
				t.Errorf("a guest that is off: %+v", r)
			}

			g.state = g.running
			o.Values["plug"] = "102"
			if d, err = New(m, o); err != nil {
				t.Fatal(err)
			}
			if r := run(t, d); r.Outcome != fence.Unknown || g.orders != 1 {
				t.Errorf("a guest that isn't there: %+v, %d commands", r, g.orders)
			}

			o.Values["plug"], o.Secrets["password"] = "101", "wr0ng"
			if d, err = New(m, o); err != nil {
				t.Fatal(err)
			}
			if r := run(t, d); r.Outcome != fence.Unknown || g.orders != 1 {
				t.Errorf("a wrong password: %+v, %d commands", r, g.orders)
			}
		})
	}
}

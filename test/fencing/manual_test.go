// Package fencing runs the examples of docs/fencing.md as they are printed. Only addresses, paths
// and the certificate are replaced.
package fencing

import (
	"encoding/pem"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/script"
	"github.com/solevip/solevip/test/kit/need"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// shown returns the group of a pattern's first match below a heading of the manual.
func shown(t *testing.T, heading, pattern string) string {
	t.Helper()
	_, section, _ := strings.Cut(string(must(os.ReadFile("../../docs/fencing.md"))), "# "+heading+"\n")
	m := regexp.MustCompile(pattern).FindStringSubmatch(section)
	if m == nil {
		t.Fatalf("docs/fencing.md has no %s below %q", pattern, heading)
	}
	return m[1]
}

const (
	yamlBlock  = "(?s)```yaml\n(.*?)```"
	shellBlock = "(?s)```sh\n(.*?)```"
	secretLine = "and the line `(.*?)`"
)

// cluster is the rest of a configuration.
const cluster = `
cluster:
  name: orders
  insecure: true
  nodes: {db1: {address: 10.0.0.1}, db2: {address: 10.0.0.2}, arb: {address: 10.0.0.3, role: arbiter}}
groups:
  db: {instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]}
`

// etc stands for /etc/solevip.
type etc string

func (e etc) localize(text string) string { return strings.ReplaceAll(text, "/etc/solevip", string(e)) }

func (e etc) write(name, text string) {
	if err := os.WriteFile(filepath.Join(string(e), name), []byte(e.localize(text)), 0o700); err != nil {
		panic(err)
	}
}

// devices loads a section fencing for db1 and db2, and returns the first device of each entry.
func (e etc) devices(t *testing.T, section string) (all []config.Device) {
	t.Helper()
	e.write("solevip.yaml", section+cluster)
	c := must(config.Load(e.localize("/etc/solevip/solevip.yaml"), config.Options{Files: config.NeedFiles}))
	for _, w := range c.Warnings {
		if strings.HasPrefix(w.Key, "fencing") {
			t.Error(w)
		}
	}
	for _, f := range c.Fencing {
		all = append(all, f.Levels[0][0])
	}
	return all
}

// hypervisor installs the script of a kind, and returns the manual's device with another address.
func (e etc) hypervisor(t *testing.T, kind, address string, options ...string) fence.Device {
	t.Helper()
	need.Programs(t, "/usr/bin/python3")
	name := "fence-" + kind + ".py"
	e.write(name, string(must(os.ReadFile("../../packaging/examples/"+name))))
	entry := hypervisorEntry(t, kind)
	s := e.devices(t, "fencing:\n  db1:"+entry+"  db2:"+entry)[0].Script
	s.Args[0] = address
	s.Args = append(s.Args, options...)
	return scriptDevice(s)
}

func hypervisorEntry(t *testing.T, kind string) string {
	return shown(t, "Clouds and hypervisors", "(?s)  "+kind+"1:(.*?\n)\n")
}

func scriptDevice(s *config.Script) fence.Device {
	return must(script.New(script.Options{Path: s.Path, Args: s.Args, Timeout: s.Timeout, OffMustSucceed: s.OffMustSucceed}))
}

// server handles one request at a time, and can be made to give one answer to everything.
type server struct {
	*httptest.Server
	sync.Mutex
	nonsense *string
}

func serve(t *testing.T, start func(*httptest.Server), handler http.HandlerFunc) *server {
	s := &server{}
	s.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.locked(func() {
			if s.nonsense != nil {
				_, _ = w.Write([]byte(*s.nonsense))
			} else {
				handler(w, r)
			}
		})
	}))
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	start(s.Server)
	t.Cleanup(s.Close)
	return s
}

func (s *server) locked(do func()) {
	s.Lock()
	defer s.Unlock()
	do()
}

func (s *server) address() string { return s.Listener.Addr().String() }

func (s *server) ca() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
}

// expectFence fences with a device. It must prove off, or else fail with a text if one is given.
func expectFence(t *testing.T, d fence.Device, failure string) fence.Result {
	t.Helper()
	plan := must(fence.NewPlan([]fence.Level{{d}}, fence.Budgets{Total: time.Hour, Proof: time.Minute, Call: time.Minute, Confirm: time.Millisecond}))
	r := fence.Run(t.Context(), plan, fence.Shot{Target: "db1"}, nil, slog.New(slog.DiscardHandler))
	if (r.Outcome == fence.Off) != (failure == "") || !strings.Contains(r.Detail, failure) || strings.Contains(r.Detail, "s3cret") {
		t.Errorf("%v: %s; want the failure %q", r.Outcome, r.Detail, failure)
	}
	return r
}

func expectPowerOn(t *testing.T, d fence.Device) {
	t.Helper()
	if err := d.(fence.Starter).On(t.Context(), fence.Shot{}); err != nil {
		t.Error(err)
	}
	if power, err := d.Status(t.Context(), fence.Shot{}); power != fence.PowerOn {
		t.Errorf("after on: %v, %v", power, err)
	}
}

// expectNoGuess has the server answer nonsense, and then ends it.
func expectNoGuess(t *testing.T, d fence.Device, s *server) {
	t.Helper()
	expectUnknown := func(when string) {
		if power, err := d.Status(t.Context(), fence.Shot{}); power != fence.PowerUnknown || err == nil {
			t.Errorf("%s: %v, %v", when, power, err)
		}
	}
	for _, answer := range []string{"", "<a>Log off</a>", `{"data": [], "Outputs": [], "output": null}`} {
		s.locked(func() { s.nonsense = &answer })
		expectUnknown("answer " + answer)
	}
	s.Close()
	expectUnknown("unreachable")
	if d.Off(t.Context(), fence.Shot{}) == nil {
		t.Error("off succeeds while the device is unreachable")
	}
}

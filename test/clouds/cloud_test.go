// Package clouds_test runs packaging/examples/cloud.sh against imitations of the providers' APIs,
// which keep state and refuse what the providers refuse. Each test has a network namespace of its
// own, which leads nowhere.
//
// The providers' commands are slow to start, so most tests use testdata/commands.py in their place.
// TestProvidersOwnCommands uses the real ones, except Azure's, because `az network` of Debian 12
// crashes. -real gives all tests the real commands:
//
//	SOLEVIP_TIER=all go test ./test/clouds -timeout 1h -args -real
package clouds_test

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/vishvananda/netns"

	"github.com/solevip/solevip/test/kit/need"
)

var (
	gcloud       = flag.String("gcloud", "/var/cache/solevip/gcloud/bin/gcloud", "path of Google's command")
	realCommands = flag.Bool("real", false, "use the providers' own commands in all tests")
)

// The addresses that move. All are on db1 at first.
const a, b, x, y = "192.0.2.10", "192.0.2.11", "192.0.2.12", "192.0.2.100"

var addresses = []string{a, b, x, y}

// provider is a kind of address, and the API that has it.
type provider struct {
	kind     string
	command  string
	target   string   // precedes the name of a machine
	tables   []string // an address has a place in each; nil: it has one place
	privates bool     // an address leads to a private address of the machine
	serve    func(*cloud)
}

// machine is what a provider knows of a node, apart from the addresses that move.
type machine struct {
	own      []string // private addresses, the primary one first
	subnet   string
	room     int      // for so many addresses that move; 0: the provider's limit
	groups   []string // Azure's application security groups
	filters  bool     // AWS's source/destination check
	readOnly bool     // the credentials may not change it
	version  int      // Google's fingerprint
}

// entry is an address in a route table; other kinds have no table.
type entry struct{ address, table string }

// place is where an entry leads. The detail is a private address, or the name of an Azure IP
// configuration or of a Google range.
type place struct{ machine, detail string }

// cloud is an API, and the hook as it is installed on the nodes.
type cloud struct {
	provider
	*http.ServeMux
	t   *testing.T
	dir string

	mu       sync.Mutex // held while a request is served
	machines map[string]*machine
	at       map[entry]place
	changes  []string // what requests did to at
	// refuses is a refusal that nothing announces, such as a quota.
	refuses func(address, machine string) bool
	// intercept may answer a request in place of the API.
	intercept func(w http.ResponseWriter, r *http.Request) bool
}

// newCloud moves the test's goroutine, and so the programs that it starts, to a new namespace.
func newCloud(t *testing.T, p provider, ownCommand bool) *cloud {
	t.Helper()
	need.NetNamespaces(t)
	c := &cloud{provider: p, ServeMux: http.NewServeMux(), t: t}
	runtime.LockOSThread()
	home, err := netns.Get()
	c.must(err)
	own, err := netns.New()
	c.must(err)
	t.Cleanup(func() {
		c.must(netns.Set(home))
		runtime.UnlockOSThread()
		home.Close()
		own.Close()
	})
	c.must(exec.Command("ip", "link", "set", "lo", "up").Run())
	// The daemon runs no hook that others could change, and a temporary directory is everybody's.
	c.dir, err = os.MkdirTemp("/root", ".solevip-test-")
	c.must(err)
	t.Cleanup(func() { os.RemoveAll(c.dir) })
	c.install(ownCommand)
	c.reset()
	p.serve(c)
	return c
}

// settings lead every command to the test's server, also where it would ask a metadata service.
const settings = `AWS_DEFAULT_REGION=eu-west-1
AWS_ACCESS_KEY_ID=id
AWS_SECRET_ACCESS_KEY=key
AWS_EC2_METADATA_DISABLED=true
AWS_MAX_ATTEMPTS=1
HCLOUD_ENDPOINT=$API
HCLOUD_TOKEN=tttttttttttttttttttttttttttttttttttttttttttttttttttttttttttttttt
OS_AUTH_TYPE=none
OS_ENDPOINT=$API
CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE=$API/compute/v1/
CLOUDSDK_CORE_PROJECT=p
CLOUDSDK_AUTH_DISABLE_CREDENTIALS=true
CLOUDSDK_CORE_CHECK_GCE_METADATA=false
CLOUDSDK_CORE_DISABLE_USAGE_REPORTING=true
CLOUDSDK_COMPONENT_MANAGER_DISABLE_UPDATE_CHECK=true
GCE_METADATA_ROOT=${API#http://}
GCE_METADATA_HOST=$GCE_METADATA_ROOT
`

// install gives each node a copy of the hook, and so a lock of its own, and puts the provider's
// command in bin.
func (c *cloud) install(ownCommand bool) {
	hook, err := os.ReadFile("../../packaging/examples/cloud.sh")
	c.must(err)
	for _, node := range []string{"db1", "db2"} {
		c.write(node+"/cloud.sh", string(hook))
		c.write(node+"/cloud.env", settings)
	}
	standIn, err := filepath.Abs("testdata/commands.py")
	c.must(err)
	line, needs := "/usr/bin/"+c.command, []string{"/usr/bin/" + c.command}
	switch {
	case c.command == "hcloud":
		line += " --poll-interval 1ms"
	case c.command == "az" || !ownCommand:
		const modules = "/usr/lib/python3/dist-packages"
		line = "env PYTHONPATH=" + modules + " /usr/bin/python3 -S " + standIn + " " + c.command
		needs = []string{modules + "/jmespath", "/usr/bin/jq"}
	case c.command == "aws":
		line += " --endpoint-url $API"
	case c.command == "gcloud":
		line, needs = *gcloud, []string{*gcloud}
	}
	for _, path := range needs {
		if _, err := os.Stat(path); err != nil {
			need.Missing(c.t, "needs %q for %s: run test/setup-clouds.sh", path, c.command)
		}
	}
	c.write("bin/"+c.command, "#!/bin/sh\nexec "+line+` "$@"`+"\n")
}

func (c *cloud) reset() {
	c.machines, c.at, c.changes, c.intercept = map[string]*machine{}, map[entry]place{}, nil, nil
	c.refuses = func(string, string) bool { return false }
	for _, n := range []string{"1", "2"} {
		m := &machine{subnet: "main", groups: []string{"/asg/sql", "/asg/node" + n}}
		for i := range 1 + len(addresses) {
			m.own = append(m.own, fmt.Sprintf("10.0.%s.%d", n, i+1))
		}
		c.machines["db"+n] = m
	}
	c.put("db1", addresses...)
}

// privateOf is the private address that a machine keeps for an address that moves.
func (c *cloud) privateOf(machine, address string) string {
	return c.machines[machine].own[1+slices.Index(addresses, address)]
}

// put moves addresses behind the hook's back.
func (c *cloud) put(machine string, moved ...string) {
	for _, address := range moved {
		to := place{machine: machine}
		if c.privates {
			to.detail = c.privateOf(machine, address)
		}
		for _, e := range c.entries(address) {
			c.at[e] = to
		}
	}
}

func (c *cloud) entries(address string) (all []entry) {
	if c.tables == nil {
		return []entry{{address: address}}
	}
	for _, table := range c.tables {
		all = append(all, entry{address, table})
	}
	return all
}

// change is how an API moves an entry.
func (c *cloud) change(e entry, to place) {
	if c.at[e] != to {
		c.at[e] = to
		c.changes = append(c.changes, fmt.Sprint(e, " to ", to))
	}
}

// sorted lists the entries that exist, in a fixed order.
func (c *cloud) sorted() (all []entry) {
	for e := range c.at {
		all = append(all, e)
	}
	slices.SortFunc(all, func(e, f entry) int { return strings.Compare(e.address+" "+e.table, f.address+" "+f.table) })
	return all
}

func (c *cloud) on(machine string) []entry {
	return slices.DeleteFunc(c.sorted(), func(e entry) bool { return c.at[e].machine != machine })
}

// has reports whether the addresses lead to a machine, in every table.
func (c *cloud) has(machine string, wanted ...string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, address := range wanted {
		for _, e := range c.entries(address) {
			if at := c.at[e]; at.machine != machine || c.privates && at.detail != c.privateOf(machine, address) {
				return false
			}
		}
	}
	return true
}

func (c *cloud) wantOn(machine string, wanted ...string) {
	c.t.Helper()
	if !c.has(machine, wanted...) {
		c.t.Errorf("%v should lead to %s; the cloud has %v after %q", wanted, machine, c.at, c.changes)
	}
}

func (c *cloud) wantUntouched() {
	c.t.Helper()
	if len(c.changes) > 0 {
		c.t.Errorf("the cloud was changed: %q", c.changes)
	}
}

// args are the hook's arguments for a group with these addresses, without the addresses.
func (c *cloud) args(group ...string) string {
	words := c.kind
	for _, node := range []string{"db1", "db2"} {
		words += " " + node + "=" + c.target + node
		for _, address := range group {
			if c.privates {
				words += "+" + c.privateOf(node, address)
			}
		}
	}
	return words
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	if c.intercept == nil || !c.intercept(w, r) {
		c.ServeMux.ServeHTTP(w, r)
	}
}

// writes reports whether a request asks for a change.
func writes(r *http.Request) bool {
	if r.URL.Path == "/" && r.Method == http.MethodPost {
		return !strings.HasPrefix(r.FormValue("Action"), "Describe") && r.FormValue("DryRun") == ""
	}
	return r.Method != http.MethodGet && !strings.Contains(r.URL.Path, "/operations/")
}

func (c *cloud) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cloud) write(name, text string) {
	c.t.Helper()
	path := filepath.Join(c.dir, name)
	c.must(os.MkdirAll(filepath.Dir(path), 0o700))
	syscall.ForkLock.RLock() // a child that inherits the open file would keep it busy
	defer syscall.ForkLock.RUnlock()
	c.must(os.WriteFile(path, []byte(text), 0o700))
}

package config

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/golden"
)

const balancers = `cluster: {nodes: {lb1: {}, lb2: {}}}
groups:
  web:
    protection: vrrp
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]
    virtual_servers:
      www:
`

// TestMistakesInVirtualServers adds or replaces one key of a good virtual server in each line of
// the file. What is said about it follows, indented.
func TestMistakesInVirtualServers(t *testing.T) {
	const file = "testdata/virtual-servers.txt"
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for line := range strings.Lines(string(b)) {
		if strings.HasPrefix(line, " ") {
			continue
		}
		text := balancers + "        " + line
		for _, good := range []string{`addresses: ["10.0.0.100:80"]`, "forwarding: direct", "real_servers: [10.0.0.11]"} {
			if strings.Fields(good)[0] != strings.Fields(line)[0] {
				text += "        " + good + "\n"
			}
		}
		got := said(Parse("c.yaml", []byte(text), Options{}))
		if len(got) != 1 {
			t.Errorf("%s: want one problem, got %q", line, got)
		}
		fmt.Fprintf(&out, "%s  %s\n", line, strings.Join(got, "\n  "))
	}
	golden.Compare(t, file, out.String())
}

func TestEveryKeyOfVirtualServersIsAccepted(t *testing.T) {
	c, err := Load("testdata/virtual-servers.yaml", Options{})
	if problems := said(c, err); len(problems) > 0 {
		t.Fatal(strings.Join(problems, "\n"))
	}
	v := c.VirtualServersOf("lb1")[0]
	own, bare := v.RealServers[0], v.RealServers[1]
	got := fmt.Sprint([]any{v.Group, own.Inhibit, bare.Inhibit, bare.Forwarding.Method, v.Checks[1].Target(v, bare), v.Checks[1].HTTP.Codes, own.Checks[1].Name, len(c.VirtualServersOf("lb2"))})
	if want := "[web false true tunnel 10.0.0.12:53 [200 301 302] http 2 0]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTheExampleOfBalancingIsRight(t *testing.T) {
	b, err := os.ReadFile("../docs/balancing.md")
	if err != nil {
		t.Fatal(err)
	}
	example := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(b)[1]
	if problems := said(Parse("balancing.md", example, Options{})); len(problems) > 0 {
		t.Error(problems)
	}
}

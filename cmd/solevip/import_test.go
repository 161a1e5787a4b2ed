package main

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/wire"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/fencing"
	"github.com/solevip/solevip/config"
)

// No file of keepalived is known whose import check refuses, so the result is made up here.
func TestImportReportsWhatCheckRefuses(t *testing.T) {
	const file = "cluster: {nodes: {a: {}}}\ngroups: {g: {protection: vrrp, instances: [{interface: eth0, vrid: 0, addresses: [192.0.2.1]}]}}\n"
	err := checkImported(t.Context(), "new.yaml", []byte(file))
	if err == nil || !strings.Contains(err.Error(), "new.yaml:2:") {
		t.Errorf("got %v, want the place of the mistake", err)
	}
}

// TestProtectedImportOfEveryStory takes the importer's own test data to a fenced cluster, and
// checks the files of each node as that node. Only the routers' own programs may be missing.
func TestProtectedImportOfEveryStory(t *testing.T) {
	const data = "../../config/keepalived/testdata/"
	twice := func(file string) []string { return []string{file, file} }
	stories := map[string][]string{
		"template": {data + "template/keepalived.conf"},
		"include":  twice(data + "include/keepalived.conf"),
		"unicast":  twice(data + "unicast/keepalived.conf"),
		"broken":   twice(data + "broken/keepalived.conf"),
		"checkers": twice("../../test/balancing/testdata/keepalived.conf"),
	}
	refusals := map[string]string{"checkers": "no VIP to protect", "include": "includes missing files"}
	results, _ := filepath.Glob(data + "*.yaml")
	if len(results) < 12 {
		t.Fatalf("found only %v", results)
	}
	for _, result := range results {
		name := strings.TrimSuffix(filepath.Base(result), ".yaml")
		t.Run(name, func(t *testing.T) {
			files := stories[name]
			if files == nil {
				files, _ = filepath.Glob(data + name + "/*.conf")
			}
			dir := filepath.Join(t.TempDir(), "web")
			if err := os.WriteFile(dir+".pass", []byte("secret\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			c := newImport()
			c.SetOut(io.Discard)
			c.SetErr(io.Discard)
			c.SetArgs(append(files, "--cluster=web", "--dir="+dir, "--members=r1=10.99.0.1,r2=10.99.0.2", "--arbiters=arb=10.99.0.3",
				"--ipmi=r1=10.8.0.1,r2=10.8.0.2", "--ipmi-user=fence", "--ipmi-password-file="+dir+".pass"))
			err := c.ExecuteContext(t.Context())
			if want := refusals[name]; want != "" {
				if _, left := os.Stat(dir); err == nil || !strings.Contains(err.Error(), want) || left == nil {
					t.Fatalf("got %v, want %q and no directory", err, want)
				}
				return
			} else if err != nil {
				t.Fatal(err)
			}
			for _, node := range []string{"r1", "r2", "arb"} {
				checkAsNode(t, filepath.Join(dir, node), node)
			}
		})
	}
}

func checkAsNode(t *testing.T, dir, node string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "solevip.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	text = bytes.ReplaceAll(text, []byte("/etc/solevip"), []byte(dir))
	o := wire.ConfigOptions(t.Context(), node, fencing.NewAgents())
	o.Machine = config.Machine{Certificate: o.Machine.Certificate} // this machine is no router
	_, err = config.Parse(node, text, o)
	mistakes, _ := errors.AsType[config.Errors](err)
	for _, p := range mistakes {
		if !strings.HasSuffix(p.Key, ".path") {
			t.Error(p)
		}
	}
	conf, err := config.Parse(node, text, config.Options{})
	if err != nil || len(conf.Groups) == 0 || conf.Cluster.ReconnectGrace != 30*time.Second {
		t.Fatalf("%v\n%s", err, text)
	}
	for _, g := range conf.Groups {
		if g.Protection != config.ProtectFence {
			t.Errorf("%s has protection %s", g.Name, g.Protection)
		}
	}
}

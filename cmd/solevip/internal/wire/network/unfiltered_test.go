package network

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
)

func TestOnlyAnUpgradeLeavesANodePortUnfiltered(t *testing.T) {
	const one = `
cluster: {name: c, insecure: true, nodes: {a: {address: 10.0.0.1}, b: {address: 10.0.0.2}, c: {address: 10.0.0.3}}}
groups:
  orders: {protection: lease, database: postgresql, node_port: 5000}
`
	const two = one + "  readers: {protection: lease, reads: orders, node_port: 5001}\n"
	conf, err := config.Parse("solevip.yaml", []byte(two), config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name  string
		files map[string]string
		want  []uint16
	}{
		{"a new node", nil, nil},
		{"an upgrade of a stopped daemon", map[string]string{"remote-ledger.json": "{}"}, []uint16{5000, 5001}},
		{"a port that comes with the upgrade", map[string]string{"in-force.yaml": one}, []uint16{5000}},
	} {
		dir := t.TempDir()
		for name, text := range c.files {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		got := LoadUnfiltered(startup.Offline(conf, "a", app.Paths{StateDir: dir, RunDir: dir})).Numbers()
		if slices.Sort(got); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

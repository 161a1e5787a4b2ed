package reload

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/config"
)

func TestOnlyAChangeThatMayCutTheNodeOffIsOnTrial(t *testing.T) {
	const file = `cluster:
  name: orders
  insecure: true
  nodes: {db1: {address: 10.0.0.5}, db2: {address: 10.0.0.6}, arb: {address: 10.0.0.7, role: arbiter}}
ledger: {ttl: 3s}
log: {level: info}
groups:
  db:
    protection: lease
    priority: {db1: 150, db2: 100}
    instances: [{interface: eth0, vrid: 5, addresses: [10.0.0.50/24]}]
`
	for _, change := range []struct {
		from, to string
		trial    bool
	}{
		{"level: info", "level: debug", false},
		{"db1: 150", "db1: 140", false},
		{"ttl: 3s", "ttl: 4s", true},
		{"10.0.0.7", "10.0.0.8", true},
		{"eth0", "eth1", true},
	} {
		t.Run(change.to, func(t *testing.T) {
			dir := t.TempDir()
			paths := app.Paths{Config: filepath.Join(dir, "solevip.yaml"), RunDir: dir}
			startWith(t, paths, file)
			if got := startWith(t, paths, strings.Replace(file, change.from, change.to, 1)).isTrial(); got != change.trial {
				t.Errorf("on trial: %v", got)
			}
		})
	}
}

// startWith takes a file into force, as the process after a reload does.
func startWith(t *testing.T, paths app.Paths, text string) *Source {
	t.Helper()
	t.Setenv(messageEnv, "{}")
	if err := os.WriteFile(paths.Config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := OpenSource(paths)
	if err == nil {
		_, err = s.Configure(config.Options{Node: "db1"}, paths)
	}
	if err == nil {
		err = s.commit()
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

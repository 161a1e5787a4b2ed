package keyrules

import (
	"maps"
	"testing"

	"github.com/solevip/solevip/config"
)

func parseWithWatchdog(t *testing.T, ledger string) config.Config {
	t.Helper()
	c, err := config.Parse("f", []byte(`
cluster:
  name: shop
  insecure: true
  watchdog: {device: /dev/watchdog}
  nodes: {a: {address: 10.0.0.1}, b: {address: 10.0.0.2}, c: {address: 10.0.0.3}}
groups: {web: {protection: lease, instances: [{interface: eth0, vrid: 1, addresses: [10.0.0.100]}]}}
`+ledger), config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Release 0.5.0 fills in 3 s, and nodes whose summaries differ report that no failover is possible.
func TestEqualFilesAgreeWhateverTheirDefaultTTL(t *testing.T) {
	got := Shared(config.WithDefaultTTL(parseWithWatchdog(t, ""), config.LongTTL))
	if want := Shared(parseWithWatchdog(t, "ledger: {ttl: 3s}")); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAReloadMayRemoveTheTTLOfAWatchdog(t *testing.T) {
	written := parseWithWatchdog(t, "ledger: {ttl: 10s}")
	if bad := RestartOnly("f", written, parseWithWatchdog(t, ""), "a", nil); bad != nil {
		t.Errorf("refused: %v", bad)
	}
	if RestartOnly("f", written, parseWithWatchdog(t, "ledger: {ttl: 20s}"), "a", nil) == nil {
		t.Error("another written ttl changes the timeout, and is accepted")
	}
}

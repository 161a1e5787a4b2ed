package wire

import (
	"testing"
	"time"

	"github.com/solevip/solevip/balance/director"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/proc"
)

func TestScriptTimeoutIsForAllProgramsOfAVirtualServer(t *testing.T) {
	for key, want := range map[string]time.Duration{"": 30 * time.Second, "script_timeout: 2m": 2 * time.Minute, "script_timeout: 0s": 0} {
		c, err := config.Parse("f", []byte(`
cluster: {nodes: {a: {}}}
virtual_servers:
  www:
    addresses: ["192.0.2.10:80"]
    forwarding: nat
    on_up: /up
    real_servers: [{address: 10.0.0.11, on_down: /down}]
    `+key), config.Options{})
		if err != nil {
			t.Fatal(err)
		}
		var o director.Options
		w := &Wiring{Conf: c, Node: "a", detached: &proc.Detached{}}
		if err := w.addVirtualServer(&o, &c.VirtualServers[0]); err != nil || len(o.Programs) != 2 {
			t.Fatalf("%d programs, %v", len(o.Programs), err)
		}
		for _, p := range o.Programs {
			if p.Command.Timeout != want || (p.Command.Detached != nil) != (want == 0) {
				t.Errorf("%q: %s has the limit %v; detached: %t", key, p.Command.Path, p.Command.Timeout, p.Command.Detached != nil)
			}
		}
	}
}

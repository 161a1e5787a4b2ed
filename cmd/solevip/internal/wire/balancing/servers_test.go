package balancing

import (
	"log/slog"
	"testing"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon/balance/director"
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
		env := startup.ForDaemon(c, "a", app.Paths{}, slog.Default(), nil, app.NewCleanup(slog.Default()))
		env.PrepareScripts()
		if err := addVirtualServer(env, &o, &c.VirtualServers[0]); err != nil || len(o.Programs) != 2 {
			t.Fatalf("%d programs, %v", len(o.Programs), err)
		}
		for _, p := range o.Programs {
			if p.Command.Timeout != want || (p.Command.Detached != nil) != (want == 0) {
				t.Errorf("%q: %s has the limit %v; detached: %t", key, p.Command.Path, p.Command.Timeout, p.Command.Detached != nil)
			}
		}
	}
}

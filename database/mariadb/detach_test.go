package mariadb

import (
	"os"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestADetachedServerStartsInItsRole(t *testing.T) {
	tier.Lab(t)
	const written = "# Written by solevip db init.\n[mariadbd]\nserver_id = 77\nrpl_semi_sync_master_timeout = 31536000000\nread_only = ON\n"
	for name, row := range map[string]struct {
		file    string
		primary bool
	}{"a closed primary": {"90-solevip.cnf", true}, "a primary with the newer file": {"zz-solevip.cnf", true},
		"another": {"90-solevip.cnf", false}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newPlain(t, "a", "")
			must(t, os.WriteFile(n.dir+"/conf.d/"+row.file, []byte(written), 0o644))
			must(t, n.Start(n.ctx(), database.Primary))
			n.detach(row.primary)
			n.restartsAs(row.primary)
			if got := n.get("SELECT CONCAT(@@server_id, ' ', @@rpl_semi_sync_master_timeout)"); got != "77 10000" {
				t.Errorf("server_id and time-out are %s", got)
			}
		})
	}
}

// detach does what db detach does. Afterwards nothing is left to do.
func (n *node) detach(primary bool) {
	n.t.Helper()
	steps, err := n.Detach(n.ctx(), primary)
	must(n.t, err)
	for _, step := range steps {
		n.t.Log(step.Text)
		must(n.t, step.Do(n.ctx()))
	}
	if again, err := n.Detach(n.ctx(), primary); err != nil || len(again) > 0 {
		n.t.Fatalf("after the detach there is %v, %v", again, err)
	}
}

// restartsAs kills the server, and starts it as its unit does without solevip.
func (n *node) restartsAs(writable bool) {
	n.t.Helper()
	must(n.t, n.Kill(n.ctx()))
	must(n.t, tool.Control(n.ctx(), n.o.Control, "start"))
	if s := n.check(); s.Writable != writable || s.Waits {
		n.t.Fatalf("%s after a restart: %+v", n.peer.Node, s)
	}
}

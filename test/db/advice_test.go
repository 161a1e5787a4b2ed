package db_test

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestAdviceForAReplicaThatStaysOut follows what the status says when a replica can't reconnect.
func TestAdviceForAReplicaThatStaysOut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, 0, onMariaDB, builtIn{}, scenario{name: "blocked host", o: options{names: true}, befall: portChecksBlockTheStandby})
	playOn(t, onMariaDB, onMySQL, builtIn{}, scenario{name: "purged logs", befall: purgedLogsNeedARebuild})
}

func portChecksBlockTheStandby(b *bed, primary, standby string) {
	n, _ := lab.NodeNamed(primary)
	b.mustDo(primary, "SET GLOBAL max_connect_errors = 3")
	b.shell(standby, `for i in $(seq 50); do bash -c "head -c1 </dev/tcp/$0/$1" || :; done`, n.Addr.String(), b.engine.port())
	b.must(b.PowerOff(standby))
	b.must(b.PowerOn(standby))
	const remedy = "SET GLOBAL max_connect_errors = 4294967295"
	b.tells(standby, remedy)
	b.mustDo(primary, remedy)
}

func purgedLogsNeedARebuild(b *bed, primary, standby string) {
	b.returnsTooLate(primary, standby)
	for _, node := range b.servers {
		b.tells(node, "needs a rebuild")
		if out, _ := b.ask(node, "db", "status"); strings.Contains(out, "no action yet") {
			b.t.Errorf("%s advises waiting:\n%s", node, out)
		}
	}
	b.rebuild(primary)
}

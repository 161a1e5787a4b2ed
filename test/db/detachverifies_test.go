package db_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestDetachVerifiesThePrimary covers the logins of a command, which has a driver of its own.
func TestDetachVerifiesThePrimary(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, withBinaryLog, onMySQL, builtIn{}, scenario{name: "impostor", befall: detachMeetsImpostor})
}

func detachMeetsImpostor(b *bed, primary, standby string) {
	b.verifies(standby, primary)
	b.mustAsk(primary, "db", "detach", group, "--yes")
	if logins := b.countImpostorsLogins(standby, primary, "db", "detach", group, "--yes"); logins > 0 {
		b.t.Errorf("the impostor got %d logins", logins)
	}
	b.await("the replica is connected", func() bool { return b.receiverStatus(standby)["io_running"] == "Yes" })
	for _, node := range []string{primary, standby} {
		b.mustAsk(node, "db", "init", group, "--yes")
	}
	b.verifies(standby, primary)
}

// countImpostorsLogins runs a command on a replica whose new connections lead to a server without TLS.
func (b *bed) countImpostorsLogins(replica, primary string, command ...string) int32 {
	n, _ := lab.NodeNamed(primary)
	arbiter, _ := lab.NodeNamed("arb")
	on, err := b.Listen("arb", arbiter.Addr.String()+":0")
	b.must(err)
	var fake impostor
	var served sync.WaitGroup
	served.Go(func() {
		for conn, err := on.Accept(); err == nil; conn, err = on.Accept() {
			served.Go(func() { fake.serve(conn) })
		}
	})
	b.shell(replica, `nft "table ip test { chain out { type nat hook output priority -100; $0; }; }"`,
		fmt.Sprintf("ip daddr %s tcp dport %s dnat to %s", n.Addr, b.engine.port(), on.Addr()))
	err = b.command(replica, command...)
	b.shell(replica, "nft delete table ip test")
	on.Close()
	served.Wait()
	b.must(err)
	return fake.logins.Load()
}

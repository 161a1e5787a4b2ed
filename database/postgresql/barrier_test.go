package postgresql

import (
	"net"
	"os"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/solevip/solevip/test/kit/tier"
)

// From version 19 on, each of these keeps PostgreSQL from finishing a promotion.
func TestAPromotionWaitsForNoStalledProcess(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	waits := func(n *node, event string) {
		n.await("a process waits for "+event, func() bool {
			return n.get("SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = '"+event+"'") == "true"
		})
	}
	for name, stall := range map[string]func(t *testing.T, a, b *node){
		"a client that doesn't read its result": func(t *testing.T, _, b *node) {
			b.begin("SELECT").Exec(b.ctx(), "SELECT repeat('x', 1000) FROM generate_series(1, 20000)")
			waits(b, "ClientWrite")
		},
		"a client that doesn't send its password": func(t *testing.T, _, b *node) {
			rules, err := os.ReadFile(b.pg.data().Path("pg_hba.conf"))
			must(t, err)
			must(t, b.pg.data().Write("pg_hba.conf", "local all slow password\n"+string(rules)))
			b.change()
			conn, err := net.Dial("unix", b.pg.endpoint().Socket())
			must(t, err)
			t.Cleanup(func() { conn.Close() })
			client := pgproto3.NewFrontend(conn, conn)
			client.Send(&pgproto3.StartupMessage{ProtocolVersion: 3 << 16, Parameters: map[string]string{"user": "slow"}})
			must(t, client.Flush())
			answer, err := client.Receive()
			if _, asks := answer.(*pgproto3.AuthenticationCleartextPassword); !asks {
				t.Fatalf("the server answers %+v, %v", answer, err)
			}
		},
		"an archive_command that hangs": func(t *testing.T, a, b *node) {
			b.change("ALTER SYSTEM SET archive_command = 'touch " + b.dir + "/run/archiving; exec sleep 100'")
			a.switchLog()
			b.await("the command runs", func() bool { _, err := os.Stat(b.dir + "/run/archiving"); return err == nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := newPair(t, "archive_mode = always", "archive_command = 'true'")
			idle := b.begin("SELECT")
			stall(t, a, b)
			must(t, a.Kill(a.ctx()))
			_, err := b.CatchUp(b.within())
			must(t, err)
			must(t, b.Promote(b.within(), false))
			if _, err := idle.Exec(b.ctx(), "INSERT INTO orders VALUES (1)").ReadAll(); err != nil {
				t.Errorf("a healthy session after the promotion: %v", err)
			}
		})
	}
}

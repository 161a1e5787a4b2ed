package db_test

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

const (
	createSlot = "SELECT pg_create_physical_replication_slot('barman', true)"
	dropSlot   = "SELECT pg_drop_replication_slot('barman')"
	listSlots  = "SELECT coalesce(string_agg(slot_name, ' ' ORDER BY slot_name), '') FROM pg_replication_slots " +
		"WHERE slot_name !~ '^solevip'"
)

func TestSlotsSurviveMoves(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	two, three := options{logical: true}, options{logical: true, third: true}
	playOn(t, onPostgreSQL, onPostgreSQL, builtIn{}, scenario{name: "pair", o: two, befall: consumersFollowPair})
	playOn(t, onPostgreSQL, onPostgreSQL, builtIn{}, scenario{name: "three", o: three, befall: consumersFollowThree})
	playOn(t, onPostgreSQL, onPostgreSQL, builtIn{}, scenario{name: "commands", o: two, befall: refusesToLoseSlot})
	playOn(t, onPostgreSQL, onPostgreSQL, withPreempt{}, scenario{name: "failback", befall: failbackKeepsSlot})
}

// consumers are a backup server and a subscriber, which both connect to the VIP.
type consumers struct {
	b    *bed
	dir  string
	rows int
}

func (b *bed) startConsumers(primary string) *consumers {
	b.must(os.MkdirAll(b.file(appHost), 0o755))
	dir, err := os.MkdirTemp("/tmp", "consumers")
	b.must(err)
	b.t.Cleanup(func() { os.RemoveAll(dir) })
	c, bin := &consumers{b: b, dir: dir}, postgreSQL{}.programs()
	asOwner := []string{"setpriv", "--reuid=" + postgres.Owner(), "--regid=" + postgres.Owner(), "--init-groups"}
	b.shell(appHost, `mkdir "$0/wal" && chown "$1" "$0" && cd / && `+strings.Join(asOwner, " ")+
		` "$2/initdb" -D "$0/data" -U postgres --auth=trust --no-sync`, dir, postgres.Owner(), bin)
	b.serveOnAppHost("5440", append(asOwner, bin+"/postgres", "-D", dir+"/data", "-p", "5440", "-k", dir,
		"-c", "wal_retrieve_retry_interval=500ms", "-c", "wal_receiver_timeout=5s", "-c", "fsync=off")...)

	const table = "CREATE TABLE public.fed (id int PRIMARY KEY)"
	b.insist(primary, []string{"CREATE ROLE feed LOGIN SUPERUSER REPLICATION", table,
		"CREATE PUBLICATION feed FOR TABLE public.fed", createSlot})
	if _, err := b.do(primary, "SELECT rolname FROM pg_roles WHERE rolname = 'reader'"); err != nil {
		b.mustDo(primary, "CREATE ROLE reader LOGIN REPLICATION")
	}
	ctx, stop := context.WithCancel(context.Background())
	backup := b.onAppHost(ctx, bin+"/pg_receivewal", "-S", "barman", "-D", dir+"/wal", "-s", "1",
		"-d", "user=reader connect_timeout=2 tcp_user_timeout=3000 host="+lab.VIP.String())
	b.must(backup.Start())
	b.t.Cleanup(func() { stop(); backup.Wait() })
	c.ask(table)
	c.ask("CREATE SUBSCRIPTION feed CONNECTION 'user=feed dbname=postgres connect_timeout=2 host=" +
		lab.VIP.String() + "' PUBLICATION feed")
	return c
}

func (c *consumers) ask(query string) string {
	c.b.t.Helper()
	out, err := c.b.RunOn(c.b.t.Context(), appHost, postgreSQL{}.programs()+"/psql", "-XAt", "-h127.0.0.1", "-p5440",
		"-Upostgres", "-c", query)
	c.b.must(err)
	return strings.TrimSpace(out)
}

func (c *consumers) write(primary string) {
	c.rows++
	c.b.insist(primary, []string{fmt.Sprintf("INSERT INTO public.fed VALUES (%d) ON CONFLICT DO NOTHING", c.rows)})
}

// follow checks that both get a new primary's writes, and that nothing is reported as lost.
func (c *consumers) follow(primary string) {
	b := c.b
	b.t.Helper()
	b.takenBy(primary)
	c.write(primary)
	b.await("the subscriber has every row of "+primary, func() bool {
		return c.ask("SELECT count(*) FROM public.fed") == strconv.Itoa(c.rows)
	})
	at := b.mustDo(primary, "SELECT pg_switch_wal()::text")
	b.answers(primary, "SELECT (restart_lsn >= '"+at+"')::text FROM pg_replication_slots "+
		"WHERE slot_name = 'barman'", "true")
	if out, _ := b.ask(primary, "status"); strings.Contains(out, "database-slot-lost") {
		b.t.Fatal(out)
	}
	c.write(primary) // the next move may find that unconfirmed
}

// awaitCopies returns when a move to the standby would keep the slots.
func (b *bed) awaitCopies() {
	b.must(b.by.paired(b))
	b.succeeds("arb", "switchover", "--dry-run", group)
}

func consumersFollowPair(b *bed, primary, standby string) {
	defer b.easeOff(0)()
	c := b.startConsumers(primary)
	b.mustAsk("arb", "switchover", group) // the slots are a moment old
	c.follow(standby)
	b.must(b.by.paired(b))
	b.switchover(primary)
	c.follow(primary)

	b.t.Log("a stop of the server")
	b.awaitCopies()
	b.mustAsk(primary, "db", "leave", "--stopping", group)
	c.follow(standby)

	b.t.Log("a failover, a rewind, and another failover")
	for _, node := range [][2]string{{standby, primary}, {primary, standby}} {
		b.awaitCopies()
		b.must(b.PowerOff(node[0]))
		c.follow(node[1])
		b.must(b.PowerOn(node[0]))
	}

	b.t.Log("a rebuild")
	b.must(b.by.paired(b))
	b.rebuild(primary)
	b.must(b.by.paired(b))
	b.switchover(primary)
	c.follow(primary)
}

func consumersFollowThree(b *bed, _, _ string) {
	defer b.easeOff(0)()
	primary, _, _ := b.roles()
	c := b.startConsumers(primary)
	c.follow(primary)
	for _, node := range []string{"db1", "db2", "db3"} {
		b.answers(node, listSlots, "barman feed")
	}
	_, _, spare := b.roles()
	b.switchover(spare)
	c.follow(spare)

	primary, standby, _ := b.roles()
	b.awaitCopies()
	b.must(b.PowerOff(primary))
	c.follow(standby)
	c.ask("DROP SUBSCRIPTION feed") // while a member is down
	b.must(b.PowerOn(primary))
	b.roles()
	for _, node := range []string{"db1", "db2", "db3"} {
		b.answers(node, listSlots, "barman")
		b.answers(node, "SELECT current_setting('hot_standby_feedback')", "off")
	}
}

// refusesToLoseSlot gives the standby a slot of its own under the name that a copy needs.
func refusesToLoseSlot(b *bed, primary, standby string) {
	const createLogical = "SELECT pg_create_logical_replication_slot('barman', 'pgoutput')::text"
	defer b.easeOff(0)()
	b.insist(standby, []string{createSlot})
	for _, row := range []struct{ node, command string }{
		{"arb", "switchover " + group},
		{standby, "switchover --dry-run " + group},
		{primary, "node standby --reason test " + primary},
		{primary, drainCommand(b, primary, "")},
		{primary, "db leave " + group},
	} {
		b.insist(primary, []string{createLogical}) // a moment before the command
		out, err := b.ask(row.node, strings.Fields(row.command)...)
		if err == nil || !strings.Contains(out, "slots: barman") || !strings.Contains(out, "--force") {
			b.t.Fatalf("%s: %v\n%s", row.command, err, out)
		}
		b.insist(primary, []string{dropSlot})
		b.mustAsk(row.node, "switchover", "--dry-run", group) // the drop counts at once, too
	}
	b.stays(primary, "after the refusals")

	b.t.Log("a role's asynchronous commits block no move, and --force accepts the loss")
	b.insist(primary, []string{"CREATE ROLE metrics", "ALTER ROLE metrics SET synchronous_commit = off", createLogical})
	b.tells("arb", "commits of role metrics don't wait")
	b.tells("arb", "database-slot-not-copied")
	b.mustAsk(primary, strings.Fields(drainCommand(b, primary, "--force"))...)
	b.takenBy(standby)
	b.tells("arb", "database-slot-lost")
	b.must(b.by.paired(b))
	b.answers(primary, listSlots, "")

	b.t.Log("a stop of the server is never refused")
	b.insist(primary, []string{"SELECT pg_create_physical_replication_slot('cdc')"})
	b.insist(standby, []string{strings.Replace(createLogical, "barman", "cdc", 1)})
	b.mustAsk(standby, "db", "leave", "--stopping", group)
	b.takenBy(primary)
}

// drainCommand has the run directory before the command, which would otherwise get that flag.
func drainCommand(b *bed, node, flags string) string {
	return "node drain --yield 0s --run-dir " + b.RunDir(node) + " " + flags + " -- true"
}

func failbackKeepsSlot(b *bed, primary, standby string) {
	defer b.easeOff(0)()
	b.insist(primary, []string{createSlot})
	b.awaitCopies()
	b.must(b.PowerOff(primary))
	b.takenBy(standby)
	b.insist(standby, []string{"SELECT pg_create_physical_replication_slot('later', true)"})
	b.must(b.PowerOn(primary))
	b.takenBy(primary)
	b.answers(primary, listSlots, "barman later")
}

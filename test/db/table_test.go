package db_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestMemberTable compares the table of db status with what happens to three real servers.
// An idle replica may be behind by one heartbeat write, which is shown as 1 kB.
func TestMemberTable(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, kind := range eachKind {
		s := scenario{name: "three members", o: options{third: true}}.with(kind)
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			b := newBed(t, builtIn{}, s.o)
			primary := b.primaryNode()
			b.load.end()
			standby := b.databaseStatus(primary).Standby
			replica := b.servers[slices.IndexFunc(b.servers, func(n string) bool { return n != primary && n != standby })]
			at := map[kinds]string{onMariaDB: `\d+-\d+-\d+`, onMySQL: `[0-9a-f]{8}…:1-\d+`, onPostgreSQL: `\d+ \w+/\w+`}[kind]
			for _, asked := range []string{"arb", primary, replica} {
				b.showsRows(asked, map[string]string{
					primary: "primary running - " + at + " -",
					standby: "sync standby streaming 0 s, [01] kB " + at + " yes",
					replica: "replica streaming 0 s, [01] kB " + at + ` no \(async\)`,
				})
			}
			resume := b.freeConnections() // a full server is not healthy
			b.await("the healthy replica is named only in its row and its comparison", func() bool {
				out, _ := b.ask("arb", "db", "status")
				return strings.Count(strings.Replace(out, "data on "+replica+": ", "", 1), replica) == 1
			})
			resume()
			b.lagsByMegabytes(primary, standby, kind)

			b.must(b.by.paired(b))
			if b.databaseStatus(primary).Standby == replica {
				standby, replica = replica, standby
			}
			timeline := b.member(primary).Timeline
			b.must(b.PowerOff(primary))
			if b.protection == underLease {
				b.opens(standby)
				b.confirmOff(primary, standby)
			}
			b.showsRows("arb", map[string]string{
				primary: `replica powered off unknown (\? )?unknown no`,
				standby: "primary running - " + at + " -",
				replica: "sync standby streaming 0 s, [01] kB " + at + ` no \(too few voters\)`, // two of four voters would be no quorum
			})
			if kind == onPostgreSQL {
				b.await("both are on a new timeline", func() bool {
					now := b.member(standby).Timeline
					return now > timeline && b.member(replica).Timeline == now
				})
			}
			b.insist(replica, b.engine.say(delayApplier))
			for _, asked := range []string{"arb", standby, replica} {
				b.showsRows(asked, map[string]string{replica: `replica [a-z ]+ ([3-9]|\d\d+) s, [1-9]\S* .B .* no.*`})
				out, _ := b.ask(asked, "db", "status")
				out = regexp.MustCompile(`(?m)^  protection: .*`).ReplaceAllString(out, "") // it names no problem
				remedies := strings.Count(out, "on the delayed replica:")
				if strings.Count(out, "powered off") > 2 || strings.Count(out, "delayed")-remedies > 1 || remedies > 1 {
					t.Errorf("%s repeats a problem:\n%s", asked, out)
				}
			}
		})
	}
}

// lagsByMegabytes blocks a standby's replay, and writes 3 MB into each of two log files.
func (b *bed) lagsByMegabytes(primary, standby string, kind kinds) {
	b.t.Helper()
	create, write := "CREATE TABLE shop.bulk (id SERIAL PRIMARY KEY, v LONGTEXT)", "INSERT INTO shop.bulk (v) VALUES (REPEAT('x', 3 << 20))"
	statements := []string{create, "SET SESSION binlog_format = ROW", write, b.engine.say(rotateLog)[0], write}
	if kind == onPostgreSQL {
		write = "SELECT pg_logical_emit_message(true, 'bulk', repeat('x', 3 << 20))"
		statements = append(b.engine.say(meetBlock), write, write)
	}
	defer b.pauseBackups()() // each one switches to a new WAL segment
	defer b.begin(standby, blockApplier)()
	_, err := b.do(primary, statements...)
	b.must(err)
	for _, asked := range []string{"arb", standby} {
		b.showsRows(asked, map[string]string{standby: `[a-z ]+ ([4-9]|\d\d) s, 6\.\d MB .*`})
	}
}

// showsRows waits until db status on a node has these rows, after each member's name and address.
func (b *bed) showsRows(asked string, rows map[string]string) {
	b.t.Helper()
	var out string
	err := b.awaited("db status has the rows", func() bool {
		out, _ = b.ask(asked, "db", "status")
		for node, row := range rows {
			if !regexp.MustCompile(`(?m)^` + strings.ReplaceAll(" "+node+` [\d.]+ `+row, " ", " +") + `$`).MatchString(out) {
				return false
			}
		}
		return true
	})
	if err != nil {
		b.t.Fatalf("%v %q on %s:\n%s", err, rows, asked, out)
	}
	if *stories {
		status, _ := b.ask(asked, "status")
		b.t.Logf("db status on %s:\n%s\nstatus on %[1]s:\n%[3]s", asked, out, status)
	}
}

// member is a member's entry in the arbiter's JSON.
func (b *bed) member(node string) api.DatabaseNode {
	for _, n := range b.databaseStatus("arb").Nodes {
		if n.Node == node {
			return n
		}
	}
	return api.DatabaseNode{}
}

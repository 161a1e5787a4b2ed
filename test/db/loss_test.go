package db_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
)

// tested runs the program under test, whichever release the daemons are of.
func (b *bed) tested(node string, args ...string) (string, error) {
	out, err := b.RunOn(b.t.Context(), node, slices.Concat([]string{solevip}, args, []string{"--run-dir", b.RunDir(node)})...)
	b.t.Logf("solevip %s on %s:\n%s", strings.Join(args, " "), node, out)
	return out, err
}

// prints checks that a command succeeds, and that its output matches all patterns.
func (b *bed) prints(node string, args []string, patterns ...string) {
	b.t.Helper()
	out, err := b.tested(node, args...)
	b.must(err)
	for _, p := range patterns {
		if !regexp.MustCompile(p).MatchString(out) {
			b.t.Errorf("the output of %v doesn't match %s", args, p)
		}
	}
}

// refusesAlike checks that a command and its dry run are refused for the same reason.
func (b *bed) refusesAlike(node, reason string, args ...string) {
	b.t.Helper()
	for _, dry := range []string{"--dry-run", "--dry-run=false"} {
		if out, err := b.tested(node, append(args, dry)...); err == nil || !regexp.MustCompile(reason).MatchString(out) {
			b.t.Fatalf("%v %s is not refused with %q", args, dry, reason)
		}
	}
}

// acceptsLoss promotes the standby of a primary that is off, after dry runs that change nothing.
func (b *bed) acceptsLoss(primary, standby string, patterns ...string) {
	b.t.Helper()
	to := func(node string, flags ...string) []string {
		return append([]string{"db", "accept-loss", group, "--to", node, "--reason", "the test wants it"}, flags...)
	}
	patterns = append(patterns, "makes "+standby+" the primary", "writes that "+primary+" acknowledged", primary+" afterwards: .*needs a rebuild")
	b.await(standby+" reports its server",
		func() bool { s := b.databaseStatus(standby).Server; return s != nil && s.Up })
	b.refusesAlike(standby, "not a member", to("arb")...)
	b.refusesAlike(standby, "the primary "+primary+" is not responding", "db", "rebuild", group)
	b.confirmUnderLease(primary, standby)
	b.prints(standby, to(standby, "--dry-run"), append(patterns, "nothing was changed")...)
	b.prints(standby, to(standby, "--dry-run", "-o", "json"), `"to": "`+standby, `"dry_run": true`, `"previous_primary": "`+primary)
	if d := b.databaseStatus(standby); d.Primary != primary {
		b.t.Fatalf("after a dry run: %v", d)
	}
	b.prints(standby, to(standby, "--yes"), append(patterns, "next: .*db status")...)
	b.takenBy(standby)
	b.refusesAlike(standby, standby+" is (still )?the primary", to(primary)...)
}

// rehearsesRebuild checks the dry run on a node that has errant transactions.
func (b *bed) rehearsesRebuild(node, primary, oldData string) {
	b.t.Helper()
	b.await(node+" has errant transactions",
		func() bool { s := b.databaseStatus(node).Server; return s != nil && s.Errant != "" })
	mark := b.file(node, "data", "only-in-the-old-data")
	b.must(os.WriteFile(mark, nil, 0o644))
	b.refusesAlike(primary, "is the primary", "db", "rebuild", group)
	b.prints(node, []string{"db", "rebuild", group, "--dry-run"},
		`/srv/data \(size [\d.]+ [MG]B`, "of the primary "+primary, "DISCARDED", "old data: +"+oldData, "nothing was changed")
	b.prints(node, []string{"db", "rebuild", group, "--dry-run", "-o", "json"}, `"from": "`+primary, `"dry_run": true`)
	b.must(os.Remove(mark))
}

// errantWhileReplicating writes on a MySQL standby, which does not stop its replication.
func errantWhileReplicating(b *bed, primary, standby string) {
	_, err := b.do(standby, "SET GLOBAL super_read_only = 0", "INSERT INTO shop.odd VALUES (7)", "SET GLOBAL super_read_only = 1")
	b.must(err)
	b.tells(primary, "diverged")
	b.prints(standby, []string{"db", "rebuild", group, "--dry-run"}, `errant transactions: +DISCARDED: .*:1\b`)
	b.prints(standby, []string{"db", "rebuild", group}, "was rebuilt")
}

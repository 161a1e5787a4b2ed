package db_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

var megabytes = flag.Int64("db.megabytes", 0, "play TestLarge with so much data, on the disk of /var/tmp; the benchmark's large size is 2000 unless given")

const (
	megabyte = 1_000_000
	// itemSize is the length of the text in each row of stock.items. Such rows fill pages well.
	itemSize = 1472
	// copies of the data exist at one time: those of both members, the backup, the further replica's,
	// and during a rebuild the new one and MySQL's clone.
	copies = 6
)

// roomOnDisk is a directory on a real disk, with room for all copies of some data.
func roomOnDisk(size int64) (string, error) {
	const dir = "/var/tmp"
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil {
		return "", err
	}
	if fs.Type == unix.TMPFS_MAGIC {
		return "", fmt.Errorf("%s is in memory: mount a disk there", dir)
	}
	if free, want := int64(fs.Bavail)*fs.Bsize, copies*size*6/5; free < want {
		return "", fmt.Errorf("%s has %d MB free, and %d MB are needed: make room, or lower -db.megabytes", dir, free/megabyte, want/megabyte)
	}
	return os.MkdirTemp(dir, "sdb")
}

// fill gives a new server its data, past the log: a server in use has long purged that.
func (b *bed) fill(node string) {
	b.t.Helper()
	const batch = 10_000
	options := []string{"--skip-log-bin", "--skip-log-slave-updates", "--innodb-doublewrite=0"}
	statements := []string{"CREATE SCHEMA stock", "CREATE TABLE stock.items (id int PRIMARY KEY, sold int NOT NULL, about varchar(2000) NOT NULL)",
		"CREATE TABLE stock.digits (n int)", "INSERT INTO stock.digits VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)"}
	text := fmt.Sprintf("repeat(sha2(id, 256), %d)", itemSize/64)
	if _, is := b.engine.(postgreSQL); is {
		options = []string{"-c", "wal_level=minimal", "-c", "max_wal_senders=0", "-c", "archive_mode=off"}
		statements = slices.Insert(statements, 0, "BEGIN") // rows for a table of the same transaction aren't logged
		text = fmt.Sprintf("repeat(encode(sha256(int4send(id)), 'hex'), %d)", itemSize/64)
	}
	for first := int64(0); first*itemSize < b.size; first += batch {
		statements = append(statements, fmt.Sprintf(`INSERT INTO stock.items SELECT id, 0, %s FROM (SELECT %d + a.n + 10*b.n + 100*c.n + 1000*d.n AS id
			FROM stock.digits a, stock.digits b, stock.digits c, stock.digits d) ids ORDER BY id`, text, first))
	}
	defer b.timed("filled")()
	b.runAlone(node, options, append(statements, "COMMIT"))
	if _, is := b.engine.(postgreSQL); is {
		// No standby can start with the log of that run, and the other server would read it from the archive.
		// A table that was never vacuumed would later pass through the log as a whole.
		b.runAlone(node, []string{"-c", "archive_mode=off"}, []string{"VACUUM stock.items", "SELECT pg_switch_wal()", "CHECKPOINT"})
	}
	if has := sizeOf(b.file(node, "data")); has < b.size {
		b.t.Fatalf("%s has %d bytes of data, want %d", node, has, b.size)
	}
}

// runAlone starts a server for its administrator alone, types statements, and stops it.
func (b *bed) runAlone(node string, options, statements []string) {
	b.t.Helper()
	b.whileAlone(node, options, func() {
		_, err := b.do(node, statements...)
		b.must(err)
	})
}

// whileAlone is runAlone with any work.
func (b *bed) whileAlone(node string, options []string, work func()) {
	b.t.Helper()
	_, err := b.RunOn(b.t.Context(), node, slices.Concat([]string{private + "/server", "start"}, b.engine.aloneOptions(), options)...)
	b.must(err)
	b.must(b.up(node))
	work()
	_, err = b.RunOn(b.t.Context(), node, private+"/server", "stop")
	b.must(err)
}

// timed returns a function that logs the time since now. With large data the table has it, too.
func (b *bed) timed(what string) func() {
	from := time.Now()
	return func() {
		text := fmt.Sprintf("%s in %.0f s; ", what, time.Since(from).Seconds())
		if b.t.Log(text); b.size > 0 {
			b.note += text
		}
	}
}

// timedInit is solevip, with the time that db init takes on both members.
type timedInit struct{ builtIn }

func (m timedInit) pair(b *bed) error {
	defer b.timed("db init")()
	return m.builtIn.pair(b)
}

// sell changes rows all over the large table, so that a recovery or a rewind has pages to deal with.
func (b *bed) sell(primary string) {
	b.t.Helper()
	var ids []string
	for id := int64(0); id < b.size/itemSize; id += max(1, b.size/itemSize/2000) {
		ids = append(ids, fmt.Sprint(id))
	}
	for some := range slices.Chunk(ids, 100) {
		_, err := b.do(primary, "UPDATE stock.items SET sold = sold + 1 WHERE id IN ("+strings.Join(some, ", ")+")")
		b.must(err)
	}
}

// stock sums up the large table of a server, and reads every text for that.
func (b *bed) stock(node string) string {
	b.t.Helper()
	sums, err := b.do(node, "SELECT concat_ws(' ', count(*), sum(sold), sum(ascii(about)), sum(ascii(right(about, 1)))) FROM stock.items")
	b.must(err)
	return sums
}

// step plays a part of the large scenario, until the pair is whole. The note gets its time, and the
// longest time without a write.
func (b *bed) step(name string, play func()) {
	b.t.Helper()
	from := now()
	play()
	b.whole()
	primary := b.flows("after the " + name)
	text := fmt.Sprintf("%s: whole after %.0f s, outage %s; ", name, now().Sub(from).Seconds(), lab.Milliseconds(outage(b.acked(), from, now()).Length()))
	b.t.Log(text)
	b.note += text
	b.isComplete(primary)
}

func largeDatabaseMoves(b *bed, primary, standby string) {
	b.sell(primary)
	b.step("switchover", func() { b.switchover(standby); b.takenBy(standby) })
	primary, standby = standby, primary

	b.sell(primary)
	want := b.stock(primary)
	b.must(b.by.paired(b))
	b.step("crash and return", func() {
		b.must(b.Cut(lab.Between(primary, standby)...))
		time.Sleep(time.Second) // the writer logs commits that the partner lacks
		b.must(b.PowerOff(primary))
		b.must(b.Heal())
		b.takenBy(standby)
	})
	primary, standby = standby, primary
	b.hasStock(standby, want)

	b.step("rebuild", func() { b.rebuild(standby); b.catchesUp(primary, standby) })
	b.stays(primary, "after the rebuild of its standby")
	b.hasStock(standby, want)
	b.hasStock(primary, want)
	kept, err := filepath.Glob(b.file(standby, "data-extra-*"))
	b.must(err)
	for _, old := range kept { // the restore needs their room
		b.must(os.RemoveAll(old))
	}
}

func (b *bed) hasStock(node, want string) {
	b.t.Helper()
	if has := b.stock(node); has != want {
		b.t.Errorf("the large table on %s sums up to %s, want %s", node, has, want)
	}
}

// TestLarge plays in the production profile, with one database after the other: they share the disk.
func TestLarge(t *testing.T) {
	tier.Long(t)
	if *megabytes == 0 {
		tier.Skip(t, tier.Elsewhere, "make test-db plays it, with -db.megabytes")
	}
	for _, kind := range eachKind {
		s := scenario{name: fmt.Sprintf("%d MB of data", *megabytes), o: options{production: true, size: *megabytes * megabyte}, befall: largeDatabaseMoves}.with(kind)
		t.Run(s.name, func(t *testing.T) { newBed(t, timedInit{}, s.o).mustKeep(s) })
	}
}

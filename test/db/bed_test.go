package db_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

const (
	// ttl is the one that solevip init writes.
	ttl = 3 * time.Second
	// patience bounds every wait. Few things take a third of it.
	patience = 90 * time.Second
	// private is the directory that each machine has for itself.
	private = "/srv"
	// third is the member that some beds have beside the pair.
	third = "db3"
)

// members are the pair. A bed may have a third one.
var members = []string{"db1", "db2"}

// bed is a cluster with a database server on each member, its clients, and its judges.
type bed struct {
	t        testing.TB
	engine   engine
	by       manager
	answer   time.Duration // how long clients wait for an answer
	moderate bool          // see options
	never    bool          // commits wait for a partner as long as it takes
	measured bool          // see options
	// protection is the one in the file now.
	protection protection
	*lab.Lab
	// servers are the members of this bed.
	servers []string
	disks   []string // that were mounted for them
	judge   *lab.Observer
	*load
	// production is nil in the plain profile.
	production *production
	size       int64     // bytes of data beside the clients' rows
	from       time.Time // of the fault that is judged
	note       string    // what the table says beside the figures
	checked    verdict   // the last one of a benchmark
	granted    sync.Once // the rights for the benchmark's workload
	daemons    sync.Map  // an *api.Client for each node
}

// manager is who decides which server takes writes.
type manager interface {
	String() string
	// options changes the lab.
	options(*lab.Options, engine, options)
	// settings are what it needs of the servers, in their words.
	settings(engine) string
	// prepare writes its files, before the machines have power.
	prepare(b *bed) error
	// pair makes two running servers with the same data a pair, and returns when one takes writes.
	pair(b *bed) error
	// paired waits until the partner may take over, where anybody knows.
	paired(b *bed) error
}

// options of a bed, beside who manages it.
type options struct {
	alone  string        // alone_after
	answer time.Duration // how long clients wait for an answer: 5 s unless given
	// protection is for a scenario that needs a certain one. Otherwise -db.protection chooses, or it is fence.
	protection protection
	// postgresql or mysql is the kind of server, rather than mariadb.
	postgresql, mysql bool
	third             bool  // db3 is a member, too
	rebuilds          bool  // rebuild_on_missing_log is on, and each node notes its events "rebuild" in a file
	moderate          bool  // the clients are those of the soak
	fewPlaces         bool  // max_connections is 30
	names             bool  // the servers know all machines by name, and show names for addresses
	ownDisks          bool  // each member's data lie on a file system that a scenario can fill
	archive           bool  // PostgreSQL archives its log, and restores from the archive
	logical           bool  // PostgreSQL has wal_level = logical
	production        bool  // backups, an archive, a pool at its limit and a further replica run beside the pair
	size              int64 // bytes of data that the first server has before db init; they lie on a real disk
	measured          bool  // the clients are those of the benchmark, and data and ledger lie on a real disk
}

// kind is the name of the kind of server, as in solevip's file.
func (o options) kind() string {
	switch {
	case o.postgresql:
		return "postgresql"
	case o.mysql:
		return "mysql"
	}
	return "mariadb"
}

// engine is the kind of server, with the settings that the options and a manager ask for.
func (o options) engine(by manager) engine {
	switch {
	case o.postgresql && o.production: // db init writes what the promise rests on
		return postgreSQL{more: strings.TrimPrefix(by.settings(postgreSQL{}), postgreSQL{}.promise()) + postgreSQL{}.optional(o), crowded: true}
	case o.postgresql:
		return postgreSQL{more: by.settings(postgreSQL{}) + postgreSQL{}.optional(o), fullSegments: o.measured}
	case o.mysql:
		return mySQL{mariaDB{more: by.settings(mySQL{}) + mySQL{}.optional(o), crowded: o.production}}
	}
	return mariaDB{more: by.settings(mariaDB{}) + mariaDB{}.optional(o), crowded: o.production}
}

// seed keeps the data of a new server, which every bed begins with.
type seed struct {
	sync.Once
	dir string
	err error
}

// seeds are those of each kind of server, by its port.
var seeds = map[string]*seed{mariaDB{}.port(): {}, mySQL{}.port(): {}, postgreSQL{}.port(): {}}

// fullSegmentsSeed is that of a PostgreSQL with WAL files of the usual size.
var fullSegmentsSeed seed

func seedOf(e engine) *seed {
	if p, is := e.(postgreSQL); is && p.fullSegments {
		return &fullSegmentsSeed
	}
	return seeds[e.port()]
}

// room is a directory in memory, if there is one: what a disk does is not judged, and many servers
// share it here.
func room(o options) (string, error) {
	if o.size > 0 || o.measured && !*inMemory {
		return roomOnDisk(o.size)
	}
	for _, dir := range []string{"/dev/shm", "/tmp"} {
		var fs syscall.Statfs_t
		if syscall.Statfs(dir, &fs) == nil && int64(fs.Bavail)*fs.Bsize > 4<<30 {
			return os.MkdirTemp(dir, "sdb") // a socket's path must be short
		}
	}
	return os.MkdirTemp("/var/tmp", "sdb")
}

// tempRoom is removed when the test ends.
func tempRoom(t testing.TB, o options) string {
	dir, err := room(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// newBed returns a protected cluster to which clients write.
func newBed(t testing.TB, by manager, o options) *bed {
	t.Helper()
	b := newMachines(t, by, o)
	switch {
	case o.size > 0 && o.measured:
		b.fillForWorkload(members[0])
	case o.size > 0:
		b.fill(members[0])
	}
	b.must(by.pair(b))
	b.shop()
	b.flows("at the beginning")
	b.must(by.paired(b))
	if b.production != nil {
		b.startProduction()
	}
	b.more(500)
	b.from = now()
	return b
}

// newMachines returns a bed whose machines have power, and whose servers are only installed.
func newMachines(t testing.TB, by manager, o options) *bed {
	t.Helper()
	skipUnlessChosen(t, o)
	o.production = o.production || *inProduction
	e := o.engine(by)
	lo := lab.Options{Program: lab.Solevip, TTL: ttl, OwnDirs: []string{private}, Init: []string{private + "/server", "boot"},
		Binary: solevip, Third: o.third, RealServers: true}
	by.options(&lo, e, o)
	o.protection = protect(t, &lo, o)
	if o.production && lo.Program != lab.Solevip {
		tier.Skip(t, tier.Inapplicable, "the production profile is for solevip")
	}
	for _, err := range []error{lab.Available(lo.Program), e.missing()} {
		need.Available(t, err)
	}
	dir := tempRoom(t, o)
	if o.measured {
		lo.RunRoot, lo.OwnDirs = tempRoom(t, options{}), append(lo.OwnDirs, unitNotes)
		need.Available(t, os.MkdirAll(unitNotes, 0o755))
	}
	seed := seedOf(e)
	seed.Do(func() {
		seed.dir = filepath.Join(workshop, "seed"+unique())
		seed.err = e.install(seed.dir)
	})
	if seed.err != nil {
		t.Fatal(seed.err)
	}
	lo.Name, lo.Dir, lo.Switch = "d"+unique(), dir+"/lab", []string{solevipLab}
	b := &bed{t: t, engine: e, by: by, protection: o.protection, size: o.size, moderate: o.moderate, measured: o.measured, never: o.alone == "never", answer: max(o.answer, 5*time.Second), from: now()}
	var err error
	if b.Lab, err = lab.Create(t.Context(), lo); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.close)
	b.must(os.Chmod(dir, 0o755))
	for _, n := range b.Machines() {
		if n.Member {
			b.servers = append(b.servers, n.Name)
			if o.ownDisks {
				b.mountDisk(n.Name)
			}
			b.install(n.Name)
		}
	}
	if o.names {
		b.nameMachines()
	}
	if o.production {
		b.newProduction(dir, o)
	}
	b.must(by.prepare(b))
	b.powerUp()
	return b
}

// powerUp starts the judge, and then the machines.
func (b *bed) powerUp() {
	var err error
	b.judge, err = b.Observe(context.Background(), 20*time.Millisecond)
	b.must(err)
	b.must(b.Up())
}

// install gives a machine a new server.
func (b *bed) install(node string) {
	b.t.Helper()
	n, _ := lab.NodeNamed(node)
	b.must(os.CopyFS(b.file(node, "data"), os.DirFS(seedOf(b.engine).dir)))
	b.must(b.engine.furnish(b.Own(node, private), n))
	if b.production != nil {
		b.linkStore(node)
	}
}

// close ends everything. Whatever failed, the story is told.
func (b *bed) close() {
	if b.production != nil {
		b.production.end(b.t)
	}
	if b.load != nil {
		b.load.end()
	}
	if b.protection == underLease {
		b.nobodyWasFenced()
	}
	if b.judge != nil {
		if err := b.judge.Stop(); err != nil {
			b.t.Error(err)
		}
		if b.t.Failed() || *stories {
			b.story()
		}
	}
	b.unmountDisks()
	if err := b.Destroy(); err != nil {
		b.t.Error(err)
	}
}

func (b *bed) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// patience is longer where there are data to copy.
func (b *bed) patience() time.Duration {
	if b.measured && b.load != nil { // the benchmark copies nothing once its clients run
		return patience
	}
	return patience + time.Duration(b.size/megabyte)*time.Second/4
}

// file is one of a machine's own.
func (b *bed) file(node string, name ...string) string {
	return filepath.Join(append([]string{b.Own(node, private)}, name...)...)
}

// do types statements at a server, on one connection, and returns the answer to the last if it is a
// question.
func (b *bed) do(node string, statements ...string) (out string, err error) {
	db := b.local(node)
	defer db.Close()
	ctx, cancel := context.WithTimeout(context.Background(), b.patience())
	defer cancel()
	conn, err := db.Conn(ctx)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if !b.isPostgreSQL() { // these writes are deliberate, also on a replica
		statements = append([]string{"SET SESSION TRANSACTION READ WRITE"}, statements...)
	}
	for _, s := range statements {
		if strings.HasPrefix(s, "SELECT") {
			err = conn.QueryRowContext(ctx, s).Scan(&out)
		} else {
			_, err = conn.ExecContext(ctx, s)
		}
		if err != nil {
			return "", fmt.Errorf("%s on %s: %w", s, node, err)
		}
	}
	return out, nil
}

// say has somebody type at a server.
func (b *bed) say(node string, what phrase) string {
	b.t.Helper()
	out, err := b.do(node, b.engine.say(what)...)
	b.must(err)
	return out
}

// await waits until something is so.
func (b *bed) await(what string, is func() bool) {
	b.t.Helper()
	b.must(b.awaited(what, is))
}

func (b *bed) awaited(what string, is func() bool) error {
	for deadline := time.Now().Add(b.patience()); !is(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			return fmt.Errorf("not within %v: %s", b.patience(), what)
		}
	}
	return nil
}

// up waits until the servers answer.
func (b *bed) up(nodes ...string) error {
	for _, node := range nodes {
		err := b.awaited("the server of "+node+" answers", func() bool {
			_, err := b.do(node, "SELECT 1")
			return err == nil
		})
		if err != nil {
			log, _ := os.ReadFile(b.file(node, b.engine.logFile()))
			return fmt.Errorf("%w\n%s", err, log[max(0, len(log)-3000):])
		}
	}
	return nil
}

// primaryNode waits until a server accepts writes, and returns its node.
func (b *bed) primaryNode() (node string) {
	b.t.Helper()
	b.await("a server takes writes", func() bool {
		for _, n := range b.servers {
			if closed, err := b.do(n, b.engine.say(closed)...); err == nil && closed == "0" {
				node = n
			}
		}
		return node != ""
	})
	return node
}

// flows waits until clients write through the virtual address, and returns who takes it.
func (b *bed) flows(when string) string {
	b.t.Helper()
	from := now()
	b.await("writes are acknowledged "+when, func() bool { return b.since(from) >= 20 })
	acks := b.acked()
	for _, a := range slices.Backward(acks) {
		if !a.past {
			return a.server
		}
	}
	return ""
}

// more waits for so many more acknowledged writes.
func (b *bed) more(writes int) {
	b.t.Helper()
	from := now()
	b.await(fmt.Sprintf("%d more writes", writes), func() bool { return b.since(from) >= writes })
}

// still waits and checks that no write is acknowledged meanwhile through the virtual address.
func (b *bed) still(d time.Duration, when string) {
	b.t.Helper()
	from := now()
	time.Sleep(d)
	if n := b.since(from); n > 0 {
		b.t.Errorf("%d writes were acknowledged %s", n, when)
	}
}

// rows of a server.
func (b *bed) rows(node string) rows {
	b.t.Helper()
	db := b.local(node)
	defer db.Close()
	ctx, cancel := context.WithTimeout(context.Background(), b.patience())
	defer cancel()
	got, err := db.QueryContext(ctx, "SELECT id FROM shop.orders")
	b.must(err)
	defer got.Close()
	out := rows{}
	for got.Next() {
		var id int64
		b.must(got.Scan(&id))
		out[id]++
	}
	b.must(got.Err())
	return out
}

// judged looks at the server that takes writes now: every write that was acknowledged so far is
// there.
func (b *bed) judged(node string) verdict {
	b.t.Helper()
	acks := b.acked()
	b.mu.Lock()
	read := make(map[int64]time.Time, len(b.read))
	for id, at := range b.read {
		read[id] = at
	}
	sights := slices.Clone(b.sights)
	b.mu.Unlock()
	have, to := b.rows(node), now()
	out := outage(acks, b.from, to)
	v := verdict{name: b.t.Name(), by: b.managedBy(), note: b.note, acked: len(acks), lost: len(have.lost(acks)), vanished: len(have.vanished(read)),
		twice: len(have.twice()), both: b.protection.twoPrimaries(sights), outage: out.Length(), stages: staged(out, b.steps(out, node, sights))}
	for _, a := range have.lost(acks) {
		b.t.Logf("lost: row %d, acknowledged by %s %v after the fault", a.id, a.server, a.got.Sub(b.from).Round(time.Millisecond))
		break
	}
	return v
}

// steps are what happened on the way to a server that takes writes.
func (b *bed) steps(o lab.Outage, node string, sights []sight) []stage {
	var out []stage
	events, _ := b.Events()
	for _, e := range events {
		if strings.HasPrefix(e.Text, "power off") {
			out = append(out, stage{"off", e.At.Round(0)})
		}
	}
	add := func(name string, spans []lab.Span) {
		for _, s := range spans {
			if s.Node == node && !s.From.Before(o.From) {
				out = append(out, stage{name, s.From})
				return
			}
		}
	}
	add("server open", open(sights, byAsking))
	add("address", b.judge.Report(o.From, now()).Links)
	return out
}

// timeline shows what happened since the fault.
func (b *bed) timeline() {
	r := b.judge.Report(b.from, now())
	events, err := b.Timeline(r)
	if err != nil {
		b.t.Error(err)
	}
	var s strings.Builder
	for _, e := range events {
		fmt.Fprintf(&s, "%+9.3f %-6s %s\n", e.At.Sub(r.From).Seconds(), e.Who, e.Text)
	}
	b.t.Logf("what happened:\n%s", s.String())
}

// story shows what happened, for whoever has to find out why.
func (b *bed) story() {
	b.timeline()
	if b.load != nil {
		b.t.Logf("errors that clients got:\n%v", b.load.errors())
	}
	for _, node := range b.servers {
		if b.Program == lab.Solevip && b.Powered(node) {
			ctx, cancel := context.WithTimeout(context.Background(), ttl) // the test's own has ended
			out, _ := b.Ask(ctx, node, "", "db", "status")
			cancel()
			b.t.Logf("db status on %s:\n%s", node, out)
		}
		log, _ := os.ReadFile(b.file(node, b.engine.logFile()))
		b.t.Logf("the end of the server's log on %s:\n%s", node, log[max(0, len(log)-2000):])
	}
}

package db_test

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

var inProduction = flag.Bool("db.production", false, "play each scenario beside backups, an archive, a pool at its limit and a further replica")

const (
	// appHost has the clients, and all companions that run on no member. No scenario cuts its power.
	appHost = "client"
	// restoreHost is where the judge restores a backup.
	restoreHost = "arb"
	// store is each machine's link to a directory that all share, for backups and the archive.
	store = private + "/store"
	// retryPause is between two runs of a companion.
	retryPause = time.Second
)

// backupTools are what a DBA uses with one kind of server.
type backupTools interface {
	// setUp runs once, before any server has started.
	setUp(b *bed)
	// start starts the programs that run all the time.
	start(b *bed)
	// backUp takes a backup of a member. A base backup is the one that restore uses from then on.
	backUp(ctx context.Context, b *bed, node string, onPrimary, base bool) error
	// restore starts a server from the base backup, on a machine that is no member.
	restore(b *bed, host string)
	// follow has a restored server replicate from the address.
	follow(b *bed, host string)
	// saysAhead reports whether such a replica has stopped because it has more than its source.
	saysAhead(b *bed, host string) bool
	// flush returns when the archive has all that the primary has logged so far.
	flush(b *bed, primary string)
	// replay has a restored server apply the archive. It may go on after the return.
	replay(b *bed, host string)
}

// production is what runs beside a pair in the production profile. Each companion retries after any
// error, as it would under a timer or a service manager.
type production struct {
	tools     backupTools
	dir       string // the target of [store]
	refusable engine // its clients don't insist
	ctx       context.Context
	stop      context.CancelFunc
	done      sync.WaitGroup

	backups sync.RWMutex // each backup holds it for reading
	paused  bool         // the scenario holds it for writing

	mu     sync.Mutex
	counts map[achievement]int
	errors map[string]error // the latest of each companion

	archived  int64 // bytes, before the fault
	logHasGap bool  // a scenario made writes that are in no log, so older copies can't be rolled forward
	wasAhead  bool  // the further replica had more than a new writer

	greedyHold  atomic.Int64 // connections, on all servers
	greedyPause atomic.Bool
}

// achievement is something that shows that the profile is in force.
type achievement string

const (
	primaryBackedUp achievement = "backups of the primary"
	standbyBackedUp achievement = "backups of a replica"
	primaryRefused  achievement = "connections that the primary refused"
	standbyRefused  achievement = "connections that a replica refused"
)

func (p *production) count(what achievement) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counts[what]++
}

func (p *production) counted() map[achievement]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.counts)
}

// repeat runs a companion again and again, until the bed ends.
func (p *production) repeat(name string, pause time.Duration, run func(context.Context) error) {
	p.done.Go(func() {
		for p.ctx.Err() == nil {
			if err := run(p.ctx); err != nil && p.ctx.Err() == nil {
				p.mu.Lock()
				p.errors[name] = fmt.Errorf("at %s: %w", time.Now().Format(time.TimeOnly), err)
				p.mu.Unlock()
			}
			select {
			case <-p.ctx.Done():
			case <-time.After(pause):
			}
		}
	})
}

// end stops the companions and waits for them.
func (p *production) end(t testing.TB) {
	p.stop()
	p.done.Wait()
	if t.Failed() || *stories {
		t.Logf("the companions achieved: %v", p.counts)
		for name, err := range p.errors {
			t.Logf("the last error of %s: %v", name, err)
		}
	}
}

// newProduction prepares the machines, before they have power.
func (b *bed) newProduction(dir string, o options) {
	b.t.Helper()
	p := &production{tools: b.engine.backupTools(), dir: filepath.Join(dir, "store"), counts: map[achievement]int{}, errors: map[string]error{}}
	p.ctx, p.stop = context.WithCancel(context.Background())
	p.refusable = options{postgresql: o.postgresql, mysql: o.mysql}.engine(b.by)
	b.production = p
	b.must(os.Mkdir(p.dir, 0o755))
	b.must(os.MkdirAll(b.file(appHost), 0o755))
	for _, host := range append([]string{appHost, restoreHost}, b.servers...) {
		b.linkStore(host)
	}
	// A machine that loses power closes no connection, and a reader of its log sends nothing.
	_, err := b.RunOn(b.t.Context(), appHost, "sh", "-ec",
		"cd /proc/sys/net/ipv4; echo 2 >tcp_keepalive_time; echo 1 >tcp_keepalive_intvl; echo 5 >tcp_keepalive_probes")
	b.must(err)
	p.tools.setUp(b)
}

func (b *bed) linkStore(host string) { b.must(os.Symlink(b.production.dir, b.file(host, "store"))) }

// startProduction returns when all companions are at work.
func (b *bed) startProduction() {
	b.t.Helper()
	p, primary := b.production, b.primaryNode()
	defer b.timed("companions started")()
	p.tools.start(b)
	b.takeBaseBackup(primary)
	for _, node := range b.servers {
		p.repeat("the backups of "+node, retryPause, func(ctx context.Context) error { return b.backUpOnce(ctx, node) })
	}
	p.tools.restore(b, appHost)
	p.tools.follow(b, appHost)
	b.hasAll(appHost)
	for _, node := range b.servers {
		b.useUpConnections(node)
	}
	b.achieves(nil, primaryRefused, standbyRefused)
	p.archived = sizeOf(filepath.Join(p.dir, "archive"))
	b.must(b.by.paired(b))
}

func (b *bed) takeBaseBackup(primary string) {
	b.t.Helper()
	var last error
	err := b.awaited("a base backup of "+primary, func() bool {
		ctx, cancel := context.WithTimeout(b.t.Context(), b.patience())
		defer cancel()
		last = b.production.tools.backUp(ctx, b, primary, true, true)
		return last == nil
	})
	if err != nil {
		b.t.Fatalf("%v: %v", err, last)
	}
}

func (b *bed) backUpOnce(ctx context.Context, node string) error {
	b.production.backups.RLock()
	defer b.production.backups.RUnlock()
	ctx, cancel := context.WithTimeout(ctx, b.patience())
	defer cancel()
	writes, err := b.writes(ctx, node)
	if err == nil {
		err = b.production.tools.backUp(ctx, b, node, writes, false)
	}
	if err == nil {
		b.production.count(map[bool]achievement{true: primaryBackedUp, false: standbyBackedUp}[writes])
	}
	return err
}

// backsUp reports whether backups run beside the scenario.
func (b *bed) backsUp() bool { return b.production != nil && !b.production.paused }

// pauseBackups lets those that run come to their end, and starts none until resume.
func (b *bed) pauseBackups() (resume func()) {
	if !b.backsUp() {
		return func() {}
	}
	p := b.production
	p.backups.Lock()
	p.paused = true
	return func() { p.paused = false; p.backups.Unlock() }
}

// withOwnBackups plays a scenario that stages a backup's locks itself, and expects to be told of these.
func withOwnBackups(play befall) befall {
	return func(b *bed, primary, standby string) {
		defer b.pauseBackups()()
		play(b, primary, standby)
	}
}

// writes reports whether a member's server is open to clients.
func (b *bed) writes(ctx context.Context, node string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, b.answer)
	defer cancel()
	db := b.local(node)
	defer db.Close()
	var is string
	err := db.QueryRowContext(ctx, b.engine.say(closed)[0]).Scan(&is)
	return is == "0", err
}

// runTool runs a program on a machine. Its output is dropped, and the error has the end of its
// messages.
func (b *bed) runTool(ctx context.Context, host string, argv ...string) error {
	return runQuietly(b.On(ctx, host, argv...), filepath.Base(argv[0])+" on "+host)
}

func runQuietly(cmd *exec.Cmd, name string) error {
	var said lastBytes
	cmd.Stderr, cmd.WaitDelay = &said, time.Second
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, said)
	}
	return nil
}

// lastBytes keeps the end of what is written to it.
type lastBytes []byte

func (l *lastBytes) Write(p []byte) (int, error) {
	*l = append(*l, p...)
	*l = (*l)[max(0, len(*l)-1000):]
	return len(p), nil
}

// sizeOf adds up the files below a directory, and skips those that vanish meanwhile.
func sizeOf(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return nil
		}
		if info, err := d.Info(); err == nil {
			size += info.Size()
		}
		return nil
	})
	return size
}

// achieves waits until each of some counts is higher than it was.
func (b *bed) achieves(before map[achievement]int, all ...achievement) {
	b.t.Helper()
	for _, what := range all {
		b.await("more "+string(what), func() bool { return b.production.counted()[what] > before[what] })
	}
}

// judgeProduction checks, on a pair that has recovered, that every companion works and that the
// status asks nothing of an operator. It returns a note for the table.
func (b *bed) judgeProduction(primary string) string {
	b.t.Helper()
	p := b.production
	defer b.timed("companions judged")()
	before := p.counted()
	b.load.eased.Store(true) // the judge's own server needs the processors
	defer b.load.eased.Store(false)
	if p.logHasGap {
		b.takeBaseBackup(primary)
	} else {
		b.replicaFollows(primary)
	}
	b.archiveIsWhole(primary)
	if size := sizeOf(filepath.Join(p.dir, "archive")); size <= p.archived {
		b.t.Errorf("the archive has %d bytes, and had %d before the fault", size, p.archived)
	}
	b.achieves(before, primaryBackedUp, standbyBackedUp, primaryRefused, standbyRefused)
	b.poolIsAtItsLimit()
	b.needsNobody()
	after := p.counted()
	note := fmt.Sprintf("(production: %d backups, %d connections refused", after[primaryBackedUp]+after[standbyBackedUp], after[primaryRefused]+after[standbyRefused])
	if p.wasAhead || p.logHasGap {
		note += "; the further replica needs a new copy"
	}
	return note + ")"
}

// replicaFollows waits until the further replica has every acknowledged write that the primary has.
// The only excuse is the one in docs/database-replicas.md: it had received more than the new primary.
func (b *bed) replicaFollows(primary string) {
	b.t.Helper()
	p, acks := b.production, b.keptBy(primary)
	b.await("the further replica has every acknowledged write, or more than the primary", func() bool {
		there := b.rows(appHost)
		if len(there.lost(acks)) == 0 {
			return true
		}
		p.wasAhead = p.wasAhead || p.tools.saysAhead(b, appHost) || b.hasForeignRow(there, primary)
		time.Sleep(200 * time.Millisecond)
		return p.wasAhead
	})
}

// hasForeignRow reports whether the rows include one that the primary lacks. A commit that waits
// for the standby is in the log before the primary shows it, so the primary is queried after later
// commits have ended.
func (b *bed) hasForeignRow(there rows, primary string) bool {
	b.t.Helper()
	b.more(20)
	have := b.rows(primary)
	for id := range there {
		if have[id] == 0 {
			return true
		}
	}
	return false
}

// keptBy returns the acknowledged writes that a server has. Other checks find those that it lacks.
func (b *bed) keptBy(primary string) (kept []ack) {
	b.t.Helper()
	acks := b.acked()
	have := b.rows(primary)
	for _, a := range acks {
		if have[a.id] > 0 {
			kept = append(kept, a)
		}
	}
	return kept
}

// archiveIsWhole restores the backup from before the fault, applies the archive, and looks for every
// acknowledged write.
func (b *bed) archiveIsWhole(primary string) {
	b.t.Helper()
	tools, acks := b.production.tools, b.keptBy(primary)
	tools.flush(b, primary)
	tools.restore(b, restoreHost)
	tools.replay(b, restoreHost)
	var restored rows
	err := b.awaited("the backup and the archive have every acknowledged write", func() bool {
		time.Sleep(100 * time.Millisecond)
		restored = b.rows(restoreHost)
		return len(restored.lost(acks)) == 0
	})
	if err != nil || len(restored.twice()) > 0 {
		log, _ := os.ReadFile(b.file(restoreHost, b.engine.logFile()))
		b.t.Errorf("a restore lacks %d of %d acknowledged writes, and has %d twice:\n%s", len(restored.lost(acks)), len(acks), len(restored.twice()), log[max(0, len(log)-2000):])
	}
	b.removeServer(restoreHost)
}

// removeServer ends the server of a machine that is no member, and deletes its data.
func (b *bed) removeServer(host string) {
	b.t.Helper()
	_, err := b.RunOn(b.t.Context(), host, private+"/server", "stop", "false") // MySQL is then killed, which is quicker
	b.must(err)
	b.must(os.RemoveAll(b.file(host, "data")))
}

// needsNobody waits until each node says that the group would survive the next failure.
func (b *bed) needsNobody() {
	b.t.Helper()
	for _, node := range b.clusterNodes() {
		var last api.Verdict
		err := b.awaited("the status on "+node+" asks for no human", func() bool {
			s, err := b.Status(b.t.Context(), node)
			last = lab.GroupOf(s).Verdict
			return err == nil && last.State == api.StateReady
		})
		if err != nil {
			b.t.Errorf("%v: %+v", err, last)
		}
	}
}

// purge deletes a primary's older logs. In production a DBA first waits for the archive and the
// further replica.
func (b *bed) purge(primary string) {
	b.t.Helper()
	if b.production != nil {
		b.replicaFollows(primary)
		b.production.tools.flush(b, primary)
	}
	b.say(primary, purgeLogs)
}

// TestProduction plays one scenario in production, whatever the flags. A planned move gives the further
// replica no excuse.
func TestProduction(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, 0, builtIn{}, scenario{name: "a switchover and a crash in production", o: options{production: true}, befall: func(b *bed, primary, standby string) {
		b.switchover(standby)
		b.takenBy(standby)
		b.hasAll(appHost)
		b.must(b.by.paired(b))
		b.must(b.PowerOff(standby))
		b.takenBy(primary)
	}})
}

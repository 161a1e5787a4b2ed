package director

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/daemon/balance"
	"github.com/solevip/solevip/daemon/balance/balancetest"
	"github.com/solevip/solevip/daemon/health"
)

var marked = balance.Key{Mark: 7}

// world is the kernel, the one real server, and whoever gets the alarms.
type world struct {
	t       *testing.T
	file    string
	began   time.Time
	table   balance.Table
	threads map[balance.SyncRole]balance.Sync
	alarms  []string

	backupOnly bool

	mu              sync.Mutex
	answer, refusal error
}

func inWorld(t *testing.T, f func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		f(&world{t: t, file: filepath.Join(t.TempDir(), "state"), began: time.Now(), table: balance.Table{}, threads: map[balance.SyncRole]balance.Sync{}})
	})
}

func (w *world) locked(f func()) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
	return nil
}

func (w *world) Read([]balance.Key) (balance.Table, error) { return maps.Clone(w.table), nil }
func (w *world) BackupOnly() bool                          { return w.backupOnly }
func (w *world) Syncing() (map[balance.SyncRole]balance.Sync, error) {
	return maps.Clone(w.threads), nil
}
func (w *world) StartSync(r balance.SyncRole, s balance.Sync) error {
	return w.locked(func() { w.threads[r] = s })
}
func (w *world) StopSync(r balance.SyncRole) error { return w.locked(func() { delete(w.threads, r) }) }

func (w *world) Apply(c balance.Change) (err error) {
	w.locked(func() {
		if err = w.refusal; err == nil {
			err = balancetest.Apply(w.table, c)
		}
	})
	return err
}

func (w *world) Probe(context.Context) (err error) {
	w.locked(func() { err = w.answer })
	return err
}

func (w *world) start(changes ...func(*Options)) *Director {
	state := &balance.Check{Name: "tcp"}
	v := &balance.VirtualServer{Name: "www", Group: "web", Keys: []balance.Key{marked}, Quorum: 1, Real: []*balance.RealServer{
		{Destination: balance.Destination{Address: netip.MustParseAddrPort("192.0.2.1:0"), Weight: 1}, Checks: []*balance.Check{state}},
	}}
	o := Options{
		Servers: []*balance.VirtualServer{v}, Sync: &balance.Sync{ID: 1}, Kernel: w, File: w.file, Log: slog.New(slog.DiscardHandler),
		Checks: []Check{{Server: v, State: state, Probe: w, Options: health.Options{Interval: time.Minute, Retry: 3 * time.Second, Timeout: time.Second, Rise: 1, Fall: 2}}},
		Clock:  func() time.Duration { return time.Since(w.began) },
		Alarm:  func(_, text string) { w.locked(func() { w.alarms = append(w.alarms, text) }) },
	}
	for _, change := range changes {
		change(&o)
	}
	return Start(o)
}

func (w *world) after(d time.Duration, want string) {
	w.t.Helper()
	synctest.Sleep(d)
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := fmt.Sprintf("[%s] %v, %d alarms", balancetest.Weights(w.table[marked]), slices.Sorted(maps.Keys(w.threads)), len(w.alarms)); got != want {
		w.t.Errorf("got %s, want %s; %q", got, want, w.alarms)
	}
}

func TestSyncFollowsTheHolder(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.start()
		w.after(0, "[1=1] [receiver], 0 alarms")
		d.SetHeld("web", true)
		w.after(3*time.Second, "[1=1] [receiver sender], 0 alarms")
		w.after(3*time.Second, "[1=1] [sender], 0 alarms")
		d.SetHeld("web", false)
		stopped := time.Now()
		if err := d.Close(true); err != nil || time.Since(stopped) < balance.SyncLinger {
			w.t.Errorf("the sender had %v for its last connections (%v)", time.Since(stopped), err)
		}
		w.after(0, "[] [], 0 alarms")
	})
}

func TestBackupOnlyStopsTheReceiverAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		w.backupOnly = true
		d := w.start()
		defer d.Close(false)
		d.SetHeld("web", true)
		w.after(0, "[1=1] [sender], 0 alarms")
	})
}

func TestOneBadAnswerAtAReloadRemovesNoServer(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.start()
		d.SetHeld("web", true)
		w.after(10*time.Second, "[1=1] [sender], 0 alarms")
		d.Close(false)
		w.locked(func() { w.answer = errors.New("refused") })
		d = w.start()
		defer d.Close(false)
		w.after(2*time.Second, "[1=1] [sender], 0 alarms")
		if c := d.Status()[0].RealServers[0].Checks[0]; c.State != "good" || c.Said != "refused" {
			w.t.Errorf("the status has %+v", c)
		}
		w.after(2*time.Second, "[] [sender], 2 alarms") // the retry; the server and the quorum
	})
}

func TestAServerThatNeverWorkedIsReported(t *testing.T) {
	inWorld(t, func(w *world) {
		w.answer = errors.New("refused")
		defer w.start(func(o *Options) { o.Servers[0].Group, o.Sync = "", nil }).Close(false)
		w.after(5*time.Minute, "[] [], 1 alarms")
	})
}

func TestARefusedChangeIsReportedOnceAndRetried(t *testing.T) {
	inWorld(t, func(w *world) {
		w.refusal = errors.New("no scheduler")
		d := w.start()
		defer d.Close(false)
		w.after(time.Minute, "[] [receiver], 1 alarms")
		during := d.Problems()
		w.locked(func() { w.refusal = nil })
		w.after(refreshPause, "[1=1] [receiver], 1 alarms")
		if len(during) != 1 || len(d.Problems()) != 0 {
			w.t.Errorf("problems: %v, then %v", during, d.Problems())
		}
	})
}

func TestHolderOnlyChecksAndForeignThreads(t *testing.T) {
	inWorld(t, func(w *world) {
		w.threads[balance.Receiver] = balance.Sync{ID: 9}
		d := w.start(func(o *Options) { o.Checks[0].HolderOnly, o.Sync = true, nil })
		w.after(time.Minute, "[] [receiver], 0 alarms")
		d.SetHeld("web", true)
		w.after(0, "[1=1] [receiver], 0 alarms")
		d.Close(true)
		w.after(0, "[] [receiver], 0 alarms")
	})
}

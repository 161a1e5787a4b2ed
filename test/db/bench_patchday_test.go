package db_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/test/kit/lab"
)

// noticeable is the shortest time without a write that counts as a pause. Undisturbed, each
// measuring client writes about every 20 ms.
const noticeable = 50 * time.Millisecond

// operator does a manager's planned work, as its manual says.
type operator interface {
	switchover(b *bed, from, to string)
	// reboot shuts down a node that is not the primary, and returns when it has rejoined.
	reboot(b *bed, node string)
}

// patchDay reboots every node in turn, the primary last and after a switchover.
var patchDay = fault{name: "patchday", total: true, inflict: func(b *bed, primary, standby string) {
	by := b.by.(operator)
	by.reboot(b, "arb")
	by.reboot(b, standby)
	by.switchover(b, primary, standby)
	b.must(b.by.paired(b))
	by.reboot(b, primary)
}}

func (builtIn) switchover(b *bed, _, to string) { b.switchover(to) }

func (m builtIn) reboot(b *bed, node string) {
	if slices.Contains(b.servers, node) {
		b.stopAsUnit(node)
	}
	b.must(b.SignalDaemon(node, syscall.SIGTERM))
	b.await("the daemon on "+node+" ends", func() bool { return !b.Runs(node) })
	b.must(b.PowerOff(node))
	b.must(errors.Join(os.RemoveAll(b.Own(node, unitNotes)), os.Mkdir(b.Own(node, unitNotes), 0o755)))
	b.must(b.PowerOn(node))
	b.must(b.gathered(node))
	b.must(m.paired(b))
}

// unitNotes is where solevip's drop-in notes a stop. A boot empties it.
const unitNotes = "/run/solevip-units"

// stopAsUnit takes the steps of the drop-in that db init writes, because the lab has no systemd.
func (b *bed) stopAsUnit(node string) {
	kind := map[string]locate.Kind{mariaDB{}.port(): locate.MariaDB, mySQL{}.port(): locate.MySQL, postgreSQL{}.port(): locate.PostgreSQL}[b.engine.port()]
	server, err := kind.Find(locate.Query{Keys: locate.Place{Data: private + "/data"}, Group: group, NoSystemd: true})
	b.must(err)
	note := filepath.Join(b.Own(node, unitNotes), server.Unit)
	b.must(os.WriteFile(note+".stopping", nil, 0o644))
	b.await("the primary commits without "+node, func() bool { // under systemd, db leave waits for this
		s, err := api.NewClient(b.RunDir(node)).Status(b.t.Context())
		d := lab.GroupOf(s).Database
		return err == nil && d != nil && d.Server.Stopped && d.Standby == "" && !d.Synchronous
	})
	b.stopServer(node)
	b.must(os.WriteFile(note+".stopped", nil, 0o644))
}

// pauses are all noticeable times between two writes of any clients, and their sum.
func pauses(acks []ack, from time.Time) (each []lab.Outage, total time.Duration) {
	for _, a := range slices.SortedFunc(slices.Values(acks), func(a, b ack) int { return a.got.Compare(b.got) }) {
		if gap := (lab.Outage{From: from, To: a.got}); gap.Length() >= noticeable {
			each, total = append(each, gap), total+gap.Length()
		}
		from = a.got
	}
	return each, total
}

func TestPausesAddUpInFull(t *testing.T) {
	each, total := pauses([]ack{{got: at(60)}, {got: at(309)}, {got: at(109)}, {got: at(320)}}, at(0))
	if len(each) != 2 || total != 260*time.Millisecond {
		t.Errorf("%d pauses of %v together, want 2 of 260ms", len(each), total)
	}
}

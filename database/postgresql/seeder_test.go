package postgresql

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/tier"
)

// copyTo has one server replaced by a copy of another, through a pipe that may be cut after so many
// bytes.
func (n *node) copyTo(to *node, cut int64) error {
	r, w := io.Pipe()
	sent := make(chan error, 1)
	go func() {
		var out io.Writer = w
		if cut > 0 {
			out = &cutting{w, cut}
		}
		err := n.Send(n.ctx(), out)
		w.Close() // as a connection that ends, without a reason
		sent <- err
	}()
	err := to.Replace(to.ctx(), r)
	r.Close()
	return errors.Join(err, <-sent)
}

type cutting struct {
	to   io.Writer
	left int64
}

func (c *cutting) Write(b []byte) (int, error) {
	if c.left -= int64(len(b)); c.left < 0 {
		return 0, errors.New("cut off")
	}
	return c.to.Write(b)
}

// TestCopy: under load, a server with other data gets a copy, and becomes the partner.
func TestCopy(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a, b := newNode(t, "a"), newNode(t, "b")
	a.promote()
	b.promote()
	b.do("INSERT INTO public.orders VALUES (1000000, 'old')")
	must(t, b.Demote(b.ctx(), false))
	must(t, b.Start(b.ctx(), database.Replica))
	orders := a.shop(3)
	orders.more(100)
	for _, cut := range []int64{100, 12 << 20} {
		if err := a.copyTo(b, cut); err == nil || !strings.Contains(err.Error(), "was interrupted") && cut > 200 {
			t.Errorf("a copy of %d bytes: %v", cut, err)
		}
		if b.get("SELECT who FROM public.orders WHERE id = 1000000") != "old" {
			t.Fatalf("the old data are gone after a copy of %d bytes", cut)
		}
	}
	if left, _ := filepath.Glob(b.dir + "/data/.solevip*"); left != nil {
		t.Errorf("broken copies stay: %v", left)
	}
	if err := a.copyTo(a, 0); err == nil || !strings.Contains(err.Error(), "is writable") {
		t.Errorf("the primary's data are replaced: %v", err)
	}
	a.holdUp(2 * checkTime)
	if err := a.Replace(a.ctx(), strings.NewReader("")); err == nil || !strings.Contains(err.Error(), "is writable") {
		t.Errorf("the data of a primary that misses a look are replaced: %v", err)
	}
	runID := b.check().RunID
	must(t, a.copyTo(b, 0))
	if state := b.check(); !state.Up || state.Writable || state.RunID == runID {
		t.Errorf("%+v", state)
	}
	orders.more(100)
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
	orders.more(100)
	must(t, a.Kill(a.ctx()))
	b.takeOver()
	b.has(orders)
	if b.get("SELECT count(*) FROM public.orders WHERE who = 'old'") != "0" {
		t.Error("it isn't the copy")
	}
	if left, _ := filepath.Glob(b.dir + "/data/.solevip*"); left != nil {
		t.Errorf("the old data stay: %v", left)
	}
	if slots := a.Start(a.ctx(), database.Replica); slots != nil || a.get("SELECT count(*) FROM pg_replication_slots WHERE slot_name !~ '^solevip_standby_'") != "0" {
		t.Errorf("a copy left its slot, or %v", slots)
	}

	t.Log("a server starts with the old data that were kept")
	kept, _ := filepath.Glob(b.pg.o.Data + "-extra-*")
	if len(kept) != 1 || !strings.Contains(text(b.check()), kept[0]) {
		t.Fatalf("kept: %v; the status says: %s", kept, text(b.check()))
	}
	must(t, b.Kill(b.ctx()))
	must(t, errors.Join(os.RemoveAll(b.pg.o.Data), os.Rename(kept[0], b.pg.o.Data)))
	b.promote()
	if b.get("SELECT who FROM public.orders WHERE id = 1000000") != "old" || b.seeder.isEmpty(b.ctx()) {
		t.Error("the old row is gone")
	}
	if b.do("DROP TABLE public.orders"); !b.seeder.isEmpty(b.ctx()) {
		t.Error("a server without tables isn't empty")
	}
}

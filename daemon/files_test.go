package daemon_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/rundir"
)

// A group's file is written seldom enough not to be most of the work, and often enough to be of use.
func TestDeadlineInTheFileIsNeverNearWhileTheLeaseIsRenewed(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		written := map[int64]bool{}
		for range 200 {
			synctest.Sleep(50 * time.Millisecond)
			b, err := os.ReadFile(filepath.Join(c.machine["db1"].dir, "groups", "db.json"))
			var f struct {
				Epoch  int
				Holder string
				Clock  int64 `json:"clock_ns"`
			}
			if err != nil || json.Unmarshal(b, &f) != nil || f.Epoch != 1 || f.Holder != "db1" {
				t.Fatalf("%s, %v", b, err)
			}
			written[f.Clock] = true
			if left := time.Duration(f.Clock) - c.clock(); left < ttl/2-interval {
				t.Fatalf("%v left", left)
			}
		}
		if renewals := int(10 * time.Second / interval); len(written) > renewals/2+2 || len(written) < renewals/3 {
			t.Errorf("written %d times in %d beats", len(written), renewals)
		}
	})
}

// Release 0.5.0 asks the files for the ledger's version. On a backup nothing else changes when the
// last node was upgraded.
func TestFilesTellWhenTheLedgerHasANewVersion(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.ledger.mu.Lock()
		c.ledger.rec.Version = arbiter.Version + 1
		c.ledger.mu.Unlock()
		synctest.Sleep(2 * interval)
		for name, m := range c.machine {
			c.want("version that the file on "+name+" has", rundir.Groups(m.dir)[0].Ledger, arbiter.Version+1)
		}
	})
}

// Without a ledger there is no lease, so nothing in the file gets old, and a restart keeps what is up all the same.
func TestFileOfAGroupWithoutALeaseIsWrittenOnce(t *testing.T) {
	plainVRRP(t, 1, func(t *testing.T, c *cluster) {
		c.start("db1")
		c.await("db1 announces db", 10*time.Second)
		read := func() string {
			synctest.Wait()
			b, err := os.ReadFile(filepath.Join(c.machine["db1"].dir, "groups", "db.json"))
			if err != nil {
				t.Fatal(err)
			}
			return string(b)
		}
		first := read()
		time.Sleep(10 * ttl)
		if got := read(); got != first {
			t.Errorf("after a while it is\n%s, was\n%s", got, first)
		}
		c.kill("db1")
		time.Sleep(100 * time.Millisecond)
		c.start("db1")
		time.Sleep(10 * ttl)
		c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
	})
}

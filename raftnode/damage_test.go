package raftnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/raftnode/internal/disk"
)

func TestADamagedSnapshotSaysWhatToDoUnlessTheLogMakesUpForIt(t *testing.T) {
	for name, row := range map[string]struct {
		trailing uint64
		starts   bool
	}{
		"the log reaches back to the older snapshot": {disk.TrailingEntries, true},
		"it doesn't": {1, false},
	} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T, c *cluster) {
				c.startAll()
				c.members("a")
				n := c.nodes["a"]
				r := n.state.Raft()
				config := r.ReloadableConfig()
				config.TrailingLogs = row.trailing
				for range disk.KeepSnapshots {
					c.renewFor("a", time.Second)
					if err := errors.Join(r.ReloadConfig(config), r.Snapshot().Error()); err != nil {
						t.Fatal(err)
					}
				}
				snaps, err := n.store.Snapshots().List()
				if err != nil {
					t.Fatal(err)
				}
				c.stop("a")
				if err := os.WriteFile(filepath.Join(n.store.Dir(), "snapshots", snaps[0].ID, "state.bin"), []byte("{}"), 0o600); err != nil {
					t.Fatal(err)
				}
				if row.starts {
					c.start("a")
					c.hasTheLedger("a")
				} else if _, err := Start(t.Context(), c.options("a")); !strings.Contains(fmt.Sprint(err), disk.MoveAway) {
					t.Errorf("start: %v", err)
				}
			})
		})
	}
}

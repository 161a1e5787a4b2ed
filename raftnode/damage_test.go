package raftnode

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A disk that was cut short or overwritten ends in a sentence with the way out, not in a stack trace.
func TestADamagedLogSaysWhatToDo(t *testing.T) {
	dir := t.TempDir()
	s, err := openStore(dir, "a", "orders", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for i := range uint64(2000) {
		if err := s.bolt.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: make([]byte, 100)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "raft", "raft.db")
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	rest := rand.New(rand.NewPCG(1, 1))
	noise := func(from, to int) []byte {
		out := append([]byte(nil), whole...)
		for i := from; i < to; i++ {
			out[i] = byte(rest.Uint32())
		}
		return out
	}
	for name, b := range map[string][]byte{
		"whole":            whole,
		"cut short":        whole[:40<<10],
		"cut to a page":    whole[:4<<10],
		"overwritten":      noise(16<<10, len(whole)),
		"its head is gone": noise(0, 8<<10),
	} {
		dir := t.TempDir()
		if err := errors.Join(os.Mkdir(filepath.Join(dir, "raft"), 0o700), os.WriteFile(filepath.Join(dir, "raft", "raft.db"), b, 0o600)); err != nil {
			t.Fatal(err)
		}
		s, err := openStore(dir, "a", "orders", slog.New(slog.DiscardHandler))
		switch {
		case name == "whole" && err == nil:
			if err := s.close(); err != nil {
				t.Error(err)
			}
		case name == "whole" || err == nil || !strings.Contains(err.Error(), "move that directory away"):
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestADamagedSnapshotSaysWhatToDoUnlessTheLogMakesUpForIt(t *testing.T) {
	for name, row := range map[string]struct {
		trailing uint64
		starts   bool
	}{
		"the log reaches back to the older snapshot": {trailingEntries, true},
		"it doesn't": {1, false},
	} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T, c *cluster) {
				c.startAll()
				c.members("a")
				n := c.nodes["a"]
				r := n.currentRaft()
				config := r.ReloadableConfig()
				config.TrailingLogs = row.trailing
				for range keepSnapshots {
					c.beats("a", time.Second)
					if err := errors.Join(r.ReloadConfig(config), r.Snapshot().Error()); err != nil {
						t.Fatal(err)
					}
				}
				snaps, err := n.store.snaps.List()
				if err != nil {
					t.Fatal(err)
				}
				c.stop("a")
				if err := os.WriteFile(filepath.Join(n.store.dir, "snapshots", snaps[0].ID, "state.bin"), []byte("{}"), 0o600); err != nil {
					t.Fatal(err)
				}
				if row.starts {
					c.start("a")
					c.hasTheLedger("a")
				} else if _, err := Start(t.Context(), c.options("a")); !strings.Contains(fmt.Sprint(err), moveAway) {
					t.Errorf("start: %v", err)
				}
			})
		})
	}
}

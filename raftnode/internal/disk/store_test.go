package disk

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

var discard = slog.New(slog.DiscardHandler)

// A truncated or overwritten file must produce a remedy, not a stack trace.
func TestADamagedLogSaysWhatToDo(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(dir, "a", "orders", discard)
	if err != nil {
		t.Fatal(err)
	}
	for i := range uint64(2000) {
		if err := s.bolt.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: make([]byte, 100)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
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
		s, err := Open(dir, "a", "orders", discard)
		switch {
		case name == "whole" && err == nil:
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		case name == "whole" || err == nil || !strings.Contains(err.Error(), "move that directory away"):
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAStateDirectoryIsNobodyElses(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(dir, "a", "orders", discard)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Open(dir, "a", "orders", discard); err == nil || !strings.Contains(err.Error(), "another daemon uses it") {
		t.Errorf("opened twice: %v", err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for _, as := range [][2]string{{"b", "orders"}, {"a", "billing"}} {
		if _, err := Open(dir, as[0], as[1], discard); err == nil || !strings.Contains(err.Error(), "belongs to node a of cluster orders") {
			t.Errorf("opened as %v: %v", as, err)
		}
	}
	again, err := Open(dir, "a", "orders", discard)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if again.ID() != s.ID() {
		t.Errorf("the disk's id changed from %s to %s", s.ID(), again.ID())
	}
}

func TestMarksAreLoadedFromBeforeAGapInTheLog(t *testing.T) {
	log, m := raft.NewInmemStore(), NewMarks()
	err := log.StoreLogs([]*raft.Log{{Index: 4, Extensions: []byte(`{"has":{"b/1":3}}`)}, {Index: 9}})
	if err := errors.Join(err, m.Load(log)); err != nil || m.Of("b/1") != 3 {
		t.Errorf("%v, %v", m.All(), err)
	}
}

// A large entry spans many pages, and listing the entries reads only the first of them.
func TestALogThatEndsInsideALargeEntrySaysWhatToDo(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(dir, "a", "orders", discard)
	if err != nil {
		t.Fatal(err)
	}
	data := bytes.Repeat([]byte("x"), 512<<10)
	if err := errors.Join(s.bolt.StoreLog(&raft.Log{Index: 1, Term: 1, Data: data}), s.Close()); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(s.Dir(), "raft.db")
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(file, int64(bytes.Index(whole, data)+len(data)/2)); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(dir, "a", "orders", discard); err == nil || !strings.Contains(err.Error(), MoveAway) {
		t.Errorf("got %v, and reading the entry would go beyond the file", err)
	}
}

// These keys are on the disks of existing clusters.
func TestTheKeysOfEarlierReleasesAreRead(t *testing.T) {
	s, err := Open(t.TempDir(), "a", "orders", discard)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for key, value := range map[string]string{
		"solevip/disk":      `{"id":"1","node":"a","cluster":"orders"}`,
		"solevip/ledger":    "0123",
		"solevip/pledge":    `["a/1","b/2"]`,
		"solevip/addresses": `{"b":"b:7420"}`,
		"solevip/differs":   "entry 3",
	} {
		err = errors.Join(err, s.bolt.Set([]byte(key), []byte(value)))
	}
	if err := errors.Join(err, s.identify("a", "orders")); err != nil {
		t.Fatal(err)
	}
	ledger, _ := s.Ledger()
	pledge, _ := s.Pledge()
	addresses, _ := s.Addresses()
	moved, _ := s.moveIfDiverged()
	if got := fmt.Sprintln(s.ID(), ledger, pledge, addresses, moved != ""); got != "a/1 0123 [a/1 b/2] map[b:b:7420] true\n" {
		t.Error(got)
	}
}

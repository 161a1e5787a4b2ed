package replica

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
)

func TestCompareReplicas(t *testing.T) {
	for name, x := range map[string]struct {
		others map[string]map[uint64]string
		voters int
		want   comparison
	}{
		"all agree":                          {map[string]map[uint64]string{"b": {5: "x", 6: "y"}, "c": {5: "x", 6: "y"}}, 3, comparison{index: 6}},
		"another one is odd":                 {map[string]map[uint64]string{"b": {6: "y"}, "c": {6: "z"}}, 3, comparison{index: 6}},
		"this one is odd":                    {map[string]map[uint64]string{"b": {6: "z"}, "c": {6: "z"}}, 3, comparison{index: 6, outvoted: true}},
		"one of two can't tell":              {map[string]map[uint64]string{"b": {6: "z"}}, 3, comparison{index: 6, split: []string{"b"}}},
		"two voters can't tell":              {map[string]map[uint64]string{"b": {6: "z"}}, 2, comparison{index: 6, split: []string{"b"}}},
		"everybody differs":                  {map[string]map[uint64]string{"b": {6: "z"}, "c": {6: "w"}}, 3, comparison{index: 6, split: []string{"b", "c"}}},
		"one lags":                           {map[string]map[uint64]string{"b": {5: "x"}, "c": {5: "x", 6: "z"}}, 3, comparison{index: 5}},
		"nothing in common":                  {map[string]map[uint64]string{"b": {9: "x"}}, 3, comparison{}},
		"alone, or with older programs only": {nil, 3, comparison{index: 6}},
	} {
		if got := compare(map[uint64]string{5: "x", 6: "y"}, x.others, x.voters); cmp.Diff(x.want, got, cmp.AllowUnexported(comparison{})) != "" {
			t.Errorf("%s: %+v, want %+v", name, got, x.want)
		}
	}
}

// entries maps each answering peer to its copy of the disputed entry.
type entries map[string]*raft.Log

func (e entries) Call(_ context.Context, peer, _ string, _, answer any) error {
	*answer.(*string) = entryDigest(e[peer])
	return nil
}

func TestOnlyAMajorityEndsADispute(t *testing.T) {
	mine, other := &raft.Log{Index: 1, Term: 1}, &raft.Log{Index: 1, Term: 1, Data: []byte("x")}
	type result struct{ leaves, split, bOutvoted bool }
	for want, peers := range map[result]entries{
		{leaves: true}:    {"b": other, "c": other},
		{split: true}:     {"b": other},
		{bOutvoted: true}: {"b": other, "c": mine},
	} {
		cfg := &nodeconf.Config{Self: "a", Log: slog.New(slog.DiscardHandler)}
		store, err := disk.Open(t.TempDir(), "a", "orders", cfg.Log)
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		if err := store.Storage().StoreLog(mine); err != nil {
			t.Fatal(err)
		}
		state, answers := lifecycle.New("a/1", "", cfg.Log, func() {}), map[string]hello.Answer{}
		for name := range peers {
			answers[name] = hello.Answer{ID: name + "/1"}
		}
		c := NewChecker(cfg, state, store, peers, func() map[uint64]string { return nil })
		c.Dispute(1, "b/1")
		c.Check(t.Context(), []raft.ServerID{"a/1", "b/1", "c/1"}, answers)
		got := result{errors.Is(state.Ended(), ErrDiverged), c.Permits(arbiter.Take{}) != nil, c.Outvoted("b/1")}
		if err := c.Permits(arbiter.Renew{}); got != want || err != nil {
			t.Errorf("got %+v, want %+v; a beat: %v", got, want, err)
		}
	}
}

package membership

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/engine"
	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/mesh/meshtest"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
)

func TestALedgerIsFormedOnlyOfTheDisksThatAllHavePledged(t *testing.T) {
	n := meshtest.New(t, nil)
	store, err := disk.Open(t.TempDir(), "a", "orders", n.Config.Log)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	var formed []string
	j := NewJoiner(n.Config, n.State, JoinerParts{Store: store, StartRaft: func(ids []string) error { formed = ids; return nil }})
	first, second := []string{"a/1", "b/1", "c/1"}, []string{"a/1", "b/1", "c/2"}
	for _, step := range []struct {
		name, diskOfC string
		pledge, want  []string
	}{
		{"the peers have not pledged", "c/1", nil, nil},
		{"they pledge other disks than this node did", "c/2", second, nil},
		{"all pledge the same", "c/1", first, first},
	} {
		_, err := j.Step(t.Context(), nil, map[string]hello.Answer{
			"b": {ID: "b/1", Nodes: n.Config.Names(), Pledge: step.pledge},
			"c": {ID: step.diskOfC, Nodes: n.Config.Names(), Pledge: step.pledge},
		}, nil)
		if ledger, _ := store.Ledger(); !slices.Equal(formed, step.want) || (ledger == "") != (step.want == nil) {
			t.Fatalf("%s: formed %v as %q: %v", step.name, formed, ledger, err)
		}
	}
}

// followers maps each peer to the reason why it can't lead.
type followers map[string]error

func (f followers) CheckSuccessor(_ context.Context, _ *raft.Raft, name string) (hello.Answer, error) {
	return hello.Answer{}, f[name]
}

func TestARemovalNeedsAQuorumOfTheRest(t *testing.T) {
	for why, want := range map[error]wire.Code{nil: wire.OK, engine.ErrBehind: wire.Nothing, net.ErrClosed: wire.Denied} {
		m, got := NewManager(&nodeconf.Config{Self: "a"}, nil, nil, nil, followers{"b": why}), wire.OK
		if w, ok := errors.AsType[*wire.Error](m.quorumWithout(t.Context(), nil, "c", []string{"a", "b"})); ok {
			got = w.Code
		}
		if got != want {
			t.Errorf("b says %v: code %v, want %v", why, got, want)
		}
	}
}

func TestEachMismatchHasItsCode(t *testing.T) {
	servers := []raft.Server{raftconf.Voter("a/1"), raftconf.Invitation("b"), {ID: "c/1", Suffrage: raft.Nonvoter}, raftconf.Voter("e/1")}
	got := map[string]problem.Code{}
	for _, p := range Mismatches("a", []string{"a", "b", "c", "d"}, servers) {
		got[p.Node] = p.Code
	}
	want := map[string]problem.Code{"b": problem.LedgerImportWaits, "c": problem.NodeJoining, "d": problem.NodeNotAdded, "e": problem.VoterNotInFile}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

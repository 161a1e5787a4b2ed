package raftconf

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

func TestANodeVotesOnceAndAnInvitedOneNotAtAll(t *testing.T) {
	servers := []raft.Server{Voter(ID("b", "1")), Invitation("c"), Voter("a/1"), Voter("b/2")}
	if got := VoterNames(servers); !slices.Equal(got, []string{"a", "b"}) {
		t.Error(got)
	}
	if at := slices.IndexFunc(servers, IsInvitation); at != 1 || servers[at].ID != "c/invited" {
		t.Errorf("server %d of %v is the invitation", at, servers)
	}
}

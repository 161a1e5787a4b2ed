// Package raftconf reads and builds the entries of Raft's configuration. It has no state, and
// changes no membership.
//
// A server of the configuration is a disk, with the id "node/disk". So a node with a new disk is a
// new server.
package raftconf

import (
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// invitedDisk is the placeholder for the disk of an invited node.
const invitedDisk = "invited"

// ID returns the server id of a node's disk.
func ID(node, disk string) raft.ServerID { return raft.ServerID(node + "/" + disk) }

// NodeOf returns the node's name in a server id. It returns a plain name unchanged.
func NodeOf[T ~string](id T) string {
	name, _, _ := strings.Cut(string(id), "/")
	return name
}

// Voter returns a server with a vote. Its address is its id, and the transport finds the host by
// the node's name. So an address can change in the file without a change of membership.
func Voter(id raft.ServerID) raft.Server {
	return raft.Server{Suffrage: raft.Voter, ID: id, Address: raft.ServerAddress(id)}
}

// Invitation returns the placeholder for a node that may join an imported ledger. It has no vote.
// The node replaces it in the same way as it would replace a lost disk.
func Invitation(node string) raft.Server {
	s := Voter(ID(node, invitedDisk))
	s.Suffrage = raft.Nonvoter
	return s
}

// IsInvitation reports whether a server was made by [Invitation].
func IsInvitation(s raft.Server) bool { return strings.HasSuffix(string(s.ID), "/"+invitedDisk) }

// Servers returns the newest configuration that r knows. It may not be committed yet.
func Servers(r *raft.Raft) []raft.Server { return r.GetConfiguration().Configuration().Servers }

// Voters returns the ids of those [Servers] that vote.
func Voters(r *raft.Raft) (ids []raft.ServerID) {
	for _, s := range Servers(r) {
		if s.Suffrage == raft.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// HasVote reports whether a server is one of the [Voters].
func HasVote(r *raft.Raft, id raft.ServerID) bool { return slices.Contains(Voters(r), id) }

// VoterNames returns the sorted names of the nodes that vote.
func VoterNames(servers []raft.Server) []string {
	out := []string{}
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			out = append(out, NodeOf(s.ID))
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

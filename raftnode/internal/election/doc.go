// Package election restricts the vote of a node whose disk has lost data. Raft runs the elections,
// and assumes that disks never forget. This package only decides which votes may be given and
// counted.
//
// # Lost entries
//
// A node whose log ends before its mark (disk.Marks) has lost entries that it had acknowledged. Its
// disk was restored from an older copy, or the whole host was, with the daemon running. Its vote
// could elect a node that lacks those entries too, and one epoch would be granted to two nodes.
//
// So the node abstains until it has heard from so many voters that every majority includes one of
// them. The best of their logs has every committed entry (the Raft paper, section 5.4). The node
// then votes only for candidates with at least that log, until a leader has resent the missing
// entries. It stays the same voter. Admitting it as a new one takes two changes of membership, and
// two such nodes at once would leave no quorum.
//
// If all voters answer and too many of them lost entries, the best remaining log counts. So nodes
// recover by themselves after losing power together, even on disks that lie about their writes.
//
// # Lost votes
//
// The node may also have forgotten the terms in which it voted, and the peers that it reaches may
// not know them. A second vote in a term could elect a second leader. The two would write different
// entries with the same index and term, which Raft treats as equal.
//
// So a node that finds no leader at its start votes only in terms above the time in nanoseconds,
// which exceeds all earlier terms. It adds a random number, because its clock may have been set
// back too. The next term may then be lower than a forgotten one, but is very unlikely to equal it.
// This costs such a start one more election time-out.
//
// # Lost leases
//
// Only a voter that ran after a disk's copy was made can reveal that the copy is old. Without such a
// voter, a majority may lack a take whose holder still has a lease. So its leader commits no take
// until each voter that elected it has run for a lease, unless all voters have answered
// ([StartWait]). All other commands are committed at once.
package election

// Package lineage says which ledger a state directory belongs to, and which ledgers descend from that one.
//
// Two ledgers know nothing of each other's holders. So a node goes from one to another only if that
// one was imported from its own, or after an operator has made it forget. The package owns the note
// in the state directory, and what the backends left there. It opens no ledger. Each backend tells
// two ledgers in the same [Place] apart by its own memory.
package lineage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/arbiter/etcd"
	"github.com/solevip/solevip/config"
)

// The backends, as the file names them.
const (
	Raft   = "raft"
	Etcd   = "etcd"
	Remote = "remote"
)

// Place is what a file says of where its ledger is. Addresses are no part of it: they may change
// while the ledger stays.
type Place struct {
	Backend string `json:"backend,omitempty"`
	Cluster string `json:"cluster,omitempty"`
	Prefix  string `json:"prefix,omitempty"` // on etcd
}

// PlaceOf is the place that a file names.
func PlaceOf(conf config.Config) Place {
	p := Place{Backend: conf.Ledger.Backend, Cluster: conf.Cluster.Name}
	if e := conf.Ledger.Etcd; e != nil {
		p.Prefix = strings.TrimRight(cmp.Or(e.Prefix, etcd.DefaultPrefix), "/") + "/"
	}
	return p
}

// AddressesOf lists the members of etcd or the arbiters that a file names.
func AddressesOf(conf config.Config) string {
	addresses := conf.Ledger.Arbiters
	if e := conf.Ledger.Etcd; e != nil {
		addresses = e.Endpoints
	}
	return strings.Join(slices.Sorted(slices.Values(addresses)), " ")
}

func (p Place) String() string {
	of := "ledger"
	if p.Cluster != "" {
		of += " of cluster " + p.Cluster
	}
	switch {
	case p.Backend == Remote:
		return "the " + of + " at remote arbiters"
	case p.Backend == Raft:
		return "the embedded " + of
	case p.Prefix == "":
		return "the " + of + " on etcd"
	}
	return fmt.Sprintf("the %s on etcd below %s", of, p.Prefix)
}

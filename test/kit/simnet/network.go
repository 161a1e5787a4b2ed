// Package simnet simulates a network with one VIP, for daemons that run as separate processes
// without any privilege. Its state is in files, so that a VIP outlives its daemon as it does in a
// kernel. It does not prevent two holders, and models neither ARP nor the traffic of Raft.
package simnet

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"time"
)

// Network is a directory that all nodes share. A node is identified by its address.
type Network struct{ Dir string }

// Answers reports whether a node has the VIP up, and its lifetime has not run out.
func (n Network) Answers(node netip.Addr) (bool, error) {
	text, err := os.ReadFile(n.vipFile(node))
	if err != nil {
		return false, ignoreMissing(err)
	}
	until, err := time.Parse(time.RFC3339Nano, string(text))
	return time.Now().Before(until), err
}

// AddVIP brings the VIP up on a node, or changes its lifetime.
func (n Network) AddVIP(node netip.Addr, lifetime time.Duration) error {
	file, until := n.vipFile(node), time.Now().Add(lifetime)
	if err := os.WriteFile(file+".new", until.AppendFormat(nil, time.RFC3339Nano), 0o600); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// RemoveVIP takes the VIP down on a node, if it is up.
func (n Network) RemoveVIP(node netip.Addr) error { return ignoreMissing(os.Remove(n.vipFile(node))) }

// BlockVRRP starts or stops dropping all advertisements.
func (n Network) BlockVRRP(block bool) error {
	if block {
		return os.WriteFile(n.firewallFile(), nil, 0o600)
	}
	return ignoreMissing(os.Remove(n.firewallFile()))
}

func (n Network) vipFile(node netip.Addr) string { return filepath.Join(n.Dir, node.String()+".vip") }
func (n Network) firewallFile() string           { return filepath.Join(n.Dir, "no-vrrp") }

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

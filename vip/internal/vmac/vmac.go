package vmac

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/rtnl"
	"github.com/solevip/solevip/vip/internal/sysctl"
)

// Link describes a macvlan.
type Link struct {
	Name   string
	Parent string
	MAC    net.HardwareAddr
}

// Manager manages the macvlans of one cluster. It is not safe for concurrent use.
type Manager struct {
	conn     *rtnl.Conn
	settings *sysctl.Settings
	owner    string // the first word of each link's alias

	names, parents map[string]bool // of the configured links
}

// New returns a manager for the configured links. The word owner identifies the cluster.
func New(conn *rtnl.Conn, settings *sysctl.Settings, owner string, configured []Link) *Manager {
	m := &Manager{conn: conn, settings: settings, owner: owner, names: map[string]bool{}, parents: map[string]bool{}}
	for _, l := range configured {
		m.names[l.Name], m.parents[l.Parent] = true, true
	}
	return m
}

// alias returns a link's alias. It names the owner and the parent's original settings, so that a
// later process can clean up.
func (m *Manager) alias(l Link) string { return m.owner + m.settings.Originals(l.Parent) }

// parseAlias returns the original settings in a link's alias, and whether the link is this
// cluster's.
func (m *Manager) parseAlias(on *netlink.LinkAttrs) (originals string, ours bool) {
	name, originals, _ := strings.Cut(on.Alias, " ")
	return originals, name == m.owner
}

// macvlanMode keeps the macvlans of one parent from hearing each other inside the node. Earlier
// releases used the mode "private". In that mode a backup's link swallows the active router's
// adverts, because they come from the same MAC and the kernel takes them for its own.
const macvlanMode = netlink.MACVLAN_MODE_VEPA

// Ensure creates a link unless it exists, configures it, and sets it up.
func (m *Manager) Ensure(l Link) error {
	parent, err := m.conn.Handle().LinkByName(l.Parent)
	if err != nil {
		return fmt.Errorf("interface %s: %w", l.Parent, err)
	}
	if err := m.settings.SaveOriginals(l.Parent); err != nil {
		return err
	}
	there, err := m.reuse(l, parent.Attrs().Index)
	if err != nil {
		return err
	}
	if !there {
		attrs := netlink.NewLinkAttrs()
		attrs.Name, attrs.HardwareAddr, attrs.ParentIndex, attrs.MTU = l.Name, l.MAC, parent.Attrs().Index, parent.Attrs().MTU
		made := &netlink.Macvlan{LinkAttrs: attrs, Mode: macvlanMode}
		if err := m.conn.Handle().LinkAdd(made); err != nil {
			return fmt.Errorf("macvlan %s on %s: %w (the kernel needs CONFIG_MACVLAN)", l.Name, l.Parent, err)
		}
		if err := m.conn.Handle().LinkSetAlias(made, m.alias(l)); err != nil {
			return fmt.Errorf("macvlan %s: %w", l.Name, err)
		}
	}
	if err := m.settings.ConfigureVirtualMAC(l.Name, l.Parent); err != nil {
		return err
	}
	known, err := m.conn.Find(l.Name)
	if err != nil || known[l.Name].Up {
		return err
	}
	return m.conn.SetUp([]int{known[l.Name].Index})
}

// InterfaceMissing reports whether Ensure failed because an interface, usually the parent, does not
// exist.
func InterfaceMissing(err error) bool {
	_, missing := errors.AsType[netlink.LinkNotFoundError](err)
	return missing
}

// reuse reports whether a suitable link exists. It removes a link of this cluster that no longer
// fits. A foreign link with the same name stays, and is an error.
func (m *Manager) reuse(l Link, parent int) (bool, error) {
	found, err := m.conn.Handle().LinkByName(l.Name)
	var missing netlink.LinkNotFoundError
	switch {
	case errors.As(err, &missing):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("interface %s: %w", l.Name, err)
	}
	attrs := found.Attrs()
	macvlan, ok := found.(*netlink.Macvlan)
	same := ok && attrs.ParentIndex == parent && bytes.Equal(attrs.HardwareAddr, l.MAC)
	_, ours := m.parseAlias(attrs)
	if same && ours && macvlan.Mode == netlink.MACVLAN_MODE_PRIVATE { // it may have addresses up
		change := &netlink.Macvlan{LinkAttrs: netlink.LinkAttrs{Name: l.Name, TxQLen: -1}, Mode: macvlanMode}
		if err := m.conn.Handle().LinkModify(change); err != nil {
			return false, fmt.Errorf("macvlan %s: change of its mode: %w", l.Name, err)
		}
		macvlan.Mode = macvlanMode
	}
	same = same && macvlan.Mode == macvlanMode
	switch {
	case same && attrs.Alias == m.alias(l):
		return true, nil
	case same: // an earlier process ended before it could set the alias
		return true, m.conn.Handle().LinkSetAlias(found, m.alias(l))
	case ours:
		return false, m.conn.Handle().LinkDel(found)
	}
	return false, fmt.Errorf("there is an interface %s that isn't solevip's; remove it, or choose another name", l.Name)
}

// RemoveStale removes this cluster's links whose names are not configured. Call it before Ensure,
// because only one link with a given MAC can be up.
func (m *Manager) RemoveStale() error { return m.remove(m.names) }

// Sweep is RemoveStale for the start of a process. It also restores the settings of interfaces that
// are no longer parents.
func (m *Manager) Sweep() error { return errors.Join(m.RemoveStale(), m.settings.Restore(m.parents)) }

// RemoveAll removes all links of this cluster.
func (m *Manager) RemoveAll() error { return m.remove(nil) }

// remove removes this cluster's links except those in keep. It adopts the original settings from
// the aliases of all of them.
func (m *Manager) remove(keep map[string]bool) error {
	all, err := m.conn.Handle().LinkList()
	if err != nil {
		return fmt.Errorf("list of interfaces: %w", err)
	}
	names := map[int]string{}
	for _, found := range all {
		names[found.Attrs().Index] = found.Attrs().Name
	}
	var errs []error
	for _, found := range all {
		attrs := found.Attrs()
		originals, ours := m.parseAlias(attrs)
		if !ours || found.Type() != "macvlan" {
			continue
		}
		m.settings.AdoptOriginals(names[attrs.ParentIndex], originals)
		if keep[attrs.Name] {
			continue
		}
		if err := m.conn.Handle().LinkDel(found); err != nil && !errors.Is(err, unix.ENODEV) {
			errs = append(errs, fmt.Errorf("removal of macvlan %s: %w", attrs.Name, err))
		}
	}
	return errors.Join(errs...)
}

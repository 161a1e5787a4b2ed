package outage

import (
	"net/netip"

	"github.com/solevip/solevip/api"
)

// File is who may hold which group by a configuration that is not in force yet.
type File struct {
	byName    map[string][]string
	byAddress map[netip.Addr][]string
	byPort    map[uint16][]string
}

// NewFile returns a configuration without groups.
func NewFile() *File {
	return &File{map[string][]string{}, map[netip.Addr][]string{}, map[uint16][]string{}}
}

// Add records a group's members and VIPs.
func (f *File) Add(group string, members []string, vips ...netip.Addr) {
	f.byName[group] = members
	for _, vip := range vips {
		f.byAddress[vip] = members
	}
}

// AddNodePort records the members of the group that has a node port.
func (f *File) AddNodePort(port uint16, members []string) { f.byPort[port] = members }

// Members are those that the file gives a group, which it may have renamed.
func (f *File) Members(g api.Group) []string {
	if members, known := f.byName[g.Name]; known {
		return members
	}
	for _, text := range g.Addresses {
		if prefix, err := netip.ParsePrefix(text); err == nil && f.byAddress[prefix.Addr()] != nil {
			return f.byAddress[prefix.Addr()]
		}
	}
	return f.byPort[g.NodePort]
}

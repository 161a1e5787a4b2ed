package outage

import (
	"net/netip"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/config"
)

// File is who may hold which group by a configuration that is not in force yet.
type File struct {
	byName    map[string][]string
	byAddress map[netip.Addr][]string
}

// FileOf reads the members of each group.
func FileOf(conf config.Config) *File {
	f := &File{map[string][]string{}, map[netip.Addr][]string{}}
	for _, g := range conf.Groups {
		f.byName[g.Name] = g.Members
		for _, in := range g.Instances {
			for _, a := range in.All() {
				f.byAddress[a.Prefix.Addr()] = g.Members
			}
		}
	}
	return f
}

// members are those that the file gives a group, which it may have renamed.
func (f *File) members(g api.Group) []string {
	if members, known := f.byName[g.Name]; known {
		return members
	}
	for _, text := range g.Addresses {
		if prefix, err := netip.ParsePrefix(text); err == nil && f.byAddress[prefix.Addr()] != nil {
			return f.byAddress[prefix.Addr()]
		}
	}
	return nil
}

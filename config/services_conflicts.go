package config

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/internal/dbkind"
)

// placedService is an item without mistakes of its own, and its place in the file.
type placedService struct {
	Service
	group string
	index int
	key   string
}

// resource is something that only one item may start and stop.
type resource struct {
	id     string // may contain secrets
	title  string
	remedy string // for a second item that has it
}

// resourcesOf lists what an item of a group controls.
func resourcesOf(s Service, group string) (all []resource) {
	const once = "list it once; addresses that need the same service belong in one group"
	if s.Unit != "" {
		all = append(all, resource{s.Unit, s.Unit, once})
	}
	m, _ := s.fileSystem()
	if m.Path != "" {
		all = append(all, resource{m.Path, m.Path, once})
	}
	if device := deviceName(m.Device); device != "" {
		all = append(all, resource{"device " + device, "the device", "mount it once, or give each mount point a device of its own"})
	}
	if a := s.Agent; a != nil {
		all = append(all, resource{a.ID, "the instance " + a.ID, "give each its own id: agent: {name: " + a.Name + ", id: ...}"})
		// The default id differs between groups, so it would hide an item that was copied or moved.
		// Dummy controls nothing but a file with the name of its instance.
		if a.ID == group+"-"+a.Name && a.Name != "Dummy" {
			all = append(all, resource{fmt.Sprintf("agent %s %s %q", a.Provider, a.Name, a.Options), a.Name + " with these options", "list it once; if they are two resources, give each its own id"})
		}
	}
	return all
}

// ServiceMove is an item that controls what another group controlled before.
type ServiceMove struct {
	Key, Name string // of the item in the next file
	From      string // the former group
}

// MovedServices lists the items that change their group from one file to the next.
func MovedServices(current, next Config) (moves []ServiceMove) {
	owners := map[string]string{}
	for _, g := range current.Groups {
		for _, s := range g.Services {
			for _, r := range resourcesOf(s, g.Name) {
				owners[r.id] = g.Name
			}
		}
	}
	for _, g := range next.Groups {
		for i, s := range g.Services {
			for _, r := range resourcesOf(s, g.Name) {
				if from, was := owners[r.id]; was && from != g.Name {
					moves = append(moves, ServiceMove{fmt.Sprintf("groups.%s.services[%d]", g.Name, i), s.spec().Name, from})
					break
				}
			}
		}
	}
	return moves
}

// validateServiceConflicts refuses items that would stop or hide what something else needs.
func validateServiceConflicts(rep *report.Report, c *Config, items []placedService, own []string) {
	owners := map[string]string{}
	mounts := mountPoints{}
	for _, s := range items {
		for _, r := range resourcesOf(s.Service, s.group) {
			if first, taken := owners[r.id]; taken {
				rep.Error(s.key, r.title+" is in "+first+", too", r.remedy)
				break
			}
			owners[r.id] = s.key
		}
		switch m, _ := s.fileSystem(); {
		case isSystemPath(m.Path):
			rep.Error(s.key, "every node needs "+m.Path+", and it would be unmounted on the backups", "mount a directory that only the service uses, such as /srv/files")
		case owners[m.Path] == s.key:
			mounts[m.Path] = s
		}
	}
	for _, s := range items {
		validateNesting(rep, s, mounts)
	}
	reserve := func(file, user string) {
		if dir, s, found := mounts.holding(file); found && !rep.HasError(s.key) {
			rep.Error(s.key, fmt.Sprintf("%s holds %s, which %s needs on the backups, too", dir, file, user), "keep that on a local disk, or mount another directory")
		}
	}
	for _, file := range own {
		reserve(file, "solevip")
	}
	for _, g := range c.Groups {
		for _, h := range []Hook{g.Hooks.Promote, g.Hooks.Demote, g.Hooks.Post} {
			reserve(h.Path, "group "+g.Name)
		}
		if g.Database != nil {
			validateApartFromDatabase(rep, g, items)
		}
	}
}

// mountPoints has the items that mount something, by path.
type mountPoints map[string]placedService

// holding returns the innermost mount point that is the file or lies above it.
func (m mountPoints) holding(file string) (dir string, s placedService, found bool) {
	for dir = cleanPath(file); len(m) > 0 && strings.HasPrefix(dir, "/"); dir = dir[:strings.LastIndex(dir, "/")] {
		if s, found = m[dir]; found {
			break
		}
	}
	return dir, s, found
}

// validateNesting requires that a mount comes after those that hold its mount point or its source.
func validateNesting(rep *report.Report, s placedService, mounts mountPoints) {
	m, _ := s.fileSystem()
	for _, needed := range []string{path.Dir(m.Path), m.Device} {
		switch dir, outer, found := mounts.holding(needed); {
		case !found || rep.HasError(s.key):
		case outer.group != s.group:
			rep.Error(s.key, fmt.Sprintf("%s needs %s, which group %s may take to another node", m.Path, dir, outer.group), "put both into one group")
		case outer.index > s.index:
			rep.Error(s.key, fmt.Sprintf("%s needs %s, which is mounted after it", m.Path, dir), "move it below "+dir+" in the list")
		}
	}
}

// validateApartFromDatabase refuses the unit and the data directory of a group's database. Where
// the file doesn't name them, those of the kind's packages count.
func validateApartFromDatabase(rep *report.Report, g Group, items []placedService) {
	b := g.Database
	kind, _ := dbkind.Lookup(b.Kind) // The decoder has reported an unknown kind.
	isServer := func(unit string) bool {
		if b.Unit != "" || b.Control != "" {
			return unit == fullUnitName(b.Unit)
		}
		return slices.ContainsFunc(kind.Units, func(pattern string) bool { is, _ := path.Match(pattern, unit); return is })
	}
	dirs := kind.DataDirs
	if b.Data != "" {
		dirs = []string{b.Data}
	}
	for _, s := range items {
		m, _ := s.fileSystem()
		overlaps := func(data string) bool { return holds(m.Path, data) || holds(data, m.Path) }
		switch {
		case isServer(s.Unit):
			rep.Error(s.key, fmt.Sprintf("%s is the database of group %s, whose server runs on the replicas, too", s.Unit, g.Name),
				"remove it; if that database has another unit, name that in database.unit")
		case slices.ContainsFunc(dirs, overlaps) && !rep.HasError(s.key):
			rep.Error(s.key, fmt.Sprintf("%s has data of the database of group %s, and each replica needs its own", m.Path, g.Name),
				"remove it; if that database has another directory, name that in database.data")
		}
	}
}

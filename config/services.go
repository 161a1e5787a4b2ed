package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/schema"
	"github.com/solevip/solevip/internal/service"
)

// Service is one item of a group's services. It has exactly one of Marker, Unit, Mount and Agent.
type Service struct {
	// Marker is "addresses" in the item that stands for the group's database, hooks and addresses.
	Marker string         `mapstructure:"marker" bare:"true" plain:"true" hint:"write - unit: nginx, or remove the item"`
	Unit   string         `mapstructure:"unit" hint:"write one unit's name, such as nginx.service; other keys stand beside unit, not below it"`
	Mount  *Mount         `mapstructure:"mount" hint:"write mount: {device: /dev/san/files, path: /srv/files}"`
	Agent  *ResourceAgent `mapstructure:"agent" short:"name" hint:"write agent: {name: LVM-activate, options: {vgname: san}}"`

	StartTimeout time.Duration `mapstructure:"start_timeout" computed:"90s, or the unit's or agent's own" range:"100ms-2h"`
	StopTimeout  time.Duration `mapstructure:"stop_timeout" computed:"90s, or the unit's or agent's own" range:"100ms-2h"`
	// InspectTimeout limits one check of the item's state.
	InspectTimeout time.Duration `mapstructure:"-"`
	Interval       time.Duration `mapstructure:"interval" computed:"2s (agent: 10s)" range:"100ms-1h"`
	// Restarts is how often the holder restarts the item within ten minutes before it hands over.
	Restarts int `mapstructure:"restarts" computed:"2 (mount: 0)" range:"0-100"`

	// These say that the file sets no time-out for a unit; see [service.Timing].
	ExtendStart, ExtendStop bool `mapstructure:"-"`
}

const (
	maxServices = 32 // in one group, without the marker

	serviceTimeout         = service.DefaultTimeout
	serviceInspectTimeout  = 10 * time.Second
	serviceInterval        = 2 * time.Second
	serviceRestarts        = 2
	resourceInspectTimeout = 20 * time.Second // an agent may ask for more
	resourceInterval       = 10 * time.Second

	addressesMarker = string(service.KindAddresses)
)

func (s Service) spec() service.Spec {
	out := service.Spec{Timing: service.Timing{Start: s.StartTimeout, Stop: s.StopTimeout, Inspect: s.InspectTimeout, Interval: s.Interval, Restarts: s.Restarts}}
	switch {
	case s.Unit != "":
		out.Kind, out.Name = service.KindUnit, s.Unit
		out.Timing.ExtendStart, out.Timing.ExtendStop = s.ExtendStart, s.ExtendStop
	case s.Mount != nil:
		out.Kind, out.Name = service.KindMount, s.Mount.Path
		out.Mount = service.Mount{Device: s.Mount.Device, Type: s.Mount.Type, Options: s.Mount.Options}
	case s.Agent != nil:
		out.Kind, out.Name = service.KindAgent, s.Agent.ID
		out.Agent = service.Agent{Provider: s.Agent.Provider, Type: s.Agent.Name, Options: s.Agent.Options}
	default:
		out.Kind = service.KindAddresses
	}
	return out
}

func (s Service) isMarker() bool { return s.Marker != "" }

// fileSystem returns what the item mounts, by itself or through the agent Filesystem.
func (s Service) fileSystem() (Mount, bool) {
	switch {
	case s.Mount != nil:
		return *s.Mount, true
	case s.Agent != nil && s.Agent.Name == "Filesystem":
		return Mount{Device: s.Agent.Options["device"], Path: cleanPath(s.Agent.Options["directory"])}, true
	}
	return Mount{}, false
}

// validateServiceLists runs after all groups are complete, because it compares items with the hooks
// and databases of every group. Afterwards a list is empty, or has an item and exactly one marker.
func validateServiceLists(rep *report.Report, c *Config, o Options) {
	var valid []placedService
	for i := range c.Groups {
		g := &c.Groups[i]
		path := "groups." + g.Name + ".services"
		items := len(slices.DeleteFunc(slices.Clone(g.Services), Service.isMarker))
		if items > maxServices {
			rep.Error(path, fmt.Sprintf("has %d items, and the limit is %d", items, maxServices), "spread them over several groups")
			g.Services = nil
		}
		for j := range g.Services {
			s, at := &g.Services[j], fmt.Sprintf("%s[%d]", path, j)
			if s.isMarker() {
				validateMarker(rep, s, g.Services[:j], at)
			} else if validateService(rep, g, s, at); !rep.HasError(at) {
				valid = append(valid, placedService{*s, g.Name, j, at})
			}
		}
		validateServiceProtection(rep, g, path)
		switch items {
		case 0:
			g.Services = nil
		case len(g.Services):
			g.Services = append(g.Services, Service{Marker: addressesMarker})
		}
	}
	validateServiceConflicts(rep, c, valid, o.OwnPaths)
}

// validateMarker accepts one word addresses, and guesses what any other bare word means.
func validateMarker(rep *report.Report, s *Service, above []Service, path string) {
	if !strings.EqualFold(s.Marker, addressesMarker) {
		rep.Error(path, "is a bare word, and only addresses stands alone", "write - "+itemMeant(s.Marker))
		return
	}
	s.Marker = addressesMarker
	if slices.ContainsFunc(above, func(o Service) bool { return o.Marker == addressesMarker }) {
		rep.Error(path, "addresses is here twice", "remove one: all addresses of a group come up together")
	}
}

// itemMeant returns the item that a word stands for, also in Pacemaker's notation.
func itemMeant(text string) string {
	word, _, _ := strings.Cut(text, " ") // Parameters may follow, and may be secret.
	class, name, _ := strings.Cut(word, ":")
	_, near := schema.Nearest(word, []string{addressesMarker})
	host, _, _ := strings.Cut(word, "/")
	_, noAddress := netip.ParseAddr(host)
	switch {
	case near || noAddress == nil || word == "vip" || word == "ip":
		return addressesMarker
	case class == "ocf":
		return "agent: " + word
	case class == "agent":
		return "agent: " + cmp.Or(name, "NAME")
	case class == "mount":
		return "mount: {device: ..., path: ...}"
	case strings.HasPrefix(word, "/"):
		return "mount: {device: ..., path: " + word + "}"
	case class == "unit" || hasResourceClass(word):
		return "unit: " + cmp.Or(name, "NAME")
	}
	return "unit: " + word
}

// hasResourceClass reports whether a name begins with one of Pacemaker's classes.
func hasResourceClass(name string) bool {
	class, _, found := strings.Cut(name, ":")
	return found && slices.Contains([]string{"ocf", "systemd", "service", "lsb"}, class)
}

func validateService(rep *report.Report, g *Group, s *Service, path string) {
	kinds := slices.DeleteFunc([]string{"unit", "mount", "agent"}, func(k string) bool { return !rep.Has(path + "." + k) })
	inspectTimeout, interval, restarts := serviceInspectTimeout, serviceInterval, serviceRestarts
	switch {
	case len(kinds) == 0 && !rep.HasError(path):
		rep.Error(path, "has no unit, mount or agent", "add one; if these keys belong to the item above, remove the dash")
	case len(kinds) > 1:
		rep.Error(path, "has "+strings.Join(kinds, " and ")+", but an item is of one kind", "begin each with a dash of its own, in the order in which they start")
	case s.Unit != "":
		s.Unit = validateUnit(rep, s.Unit, path+".unit")
		s.ExtendStart, s.ExtendStop = s.StartTimeout == 0, s.StopTimeout == 0
	case s.Mount != nil:
		validateMount(rep, s.Mount, path+".mount")
		restarts = 0
	case s.Agent != nil:
		validateResourceAgent(rep, g.Name, s.Agent, path+".agent")
		inspectTimeout, interval = resourceInspectTimeout, resourceInterval
	}
	s.StartTimeout, s.StopTimeout = cmp.Or(s.StartTimeout, serviceTimeout), cmp.Or(s.StopTimeout, serviceTimeout)
	s.InspectTimeout, s.Interval = inspectTimeout, cmp.Or(s.Interval, interval)
	if !rep.Has(path + ".restarts") {
		s.Restarts = restarts
	}
}

// validateServiceProtection refuses file systems without a fence, and warns of other items. The
// guard silences the addresses of a holder that hangs, but nothing stops its services.
func validateServiceProtection(rep *report.Report, g *Group, path string) {
	if g.Protection == ProtectFence || rep.HasError("groups."+g.Name+".protection") {
		return
	}
	for i, s := range g.Services {
		if _, mounts := s.fileSystem(); mounts {
			rep.Error(fmt.Sprintf("%s[%d]", path, i), fmt.Sprintf("a group with protection: %s can't mount a file system: two nodes could write to it at once", g.Protection),
				"write protection: fence")
		}
	}
	if !rep.HasError(path) && slices.ContainsFunc(g.Services, func(s Service) bool { return !s.isMarker() }) {
		rep.Warn(path, fmt.Sprintf("with protection: %s they may run on two nodes at once, if the holder hangs or is cut off", g.Protection),
			"write protection: fence if that would harm data")
	}
}

// resolveServices gives agents their own time-outs, and compares the items with this machine.
func resolveServices(rs *resolver, g *Group, path string) {
	for i := range g.Services {
		s, at := &g.Services[i], fmt.Sprintf("%s[%d]", path, i)
		if s.isMarker() || rs.rep.HasError(at) {
			continue
		}
		if s.Agent != nil && rs.o.ServiceTimeouts != nil {
			resolveAgentTimeouts(rs, s, at)
		}
		if rs.o.CheckService != nil {
			reportFindings(rs, s.spec().Kind, rs.o.CheckService(s.spec(), g.ServiceList()), at)
		}
	}
}

func resolveAgentTimeouts(rs *resolver, s *Service, path string) {
	advised, err := rs.o.ServiceTimeouts(s.spec().Agent)
	if err != nil && rs.o.CheckService == nil { // The check would name the same cause.
		rs.rep.Warn(path+".agent", "the agent's own time-outs are not in force: "+err.Error(), "run solevip reload once the agent answers")
	}
	if advised.Start > 0 && !rs.rep.Has(path+".start_timeout") {
		s.StartTimeout = advised.Start
	}
	if advised.Stop > 0 && !rs.rep.Has(path+".stop_timeout") {
		s.StopTimeout = advised.Stop
	}
	s.InspectTimeout = max(s.InspectTimeout, advised.Inspect)
}

func reportFindings(rs *resolver, kind service.Kind, findings []service.Finding, path string) {
	for _, f := range findings {
		key := strings.TrimSuffix(path+"."+string(kind)+"."+f.Key, ".")
		switch {
		case !f.Refuses:
			rs.rep.Warn(key, f.What, f.Remedy)
		case f.Missing || kind == service.KindUnit:
			// A laptop may have set up a unit of that name differently.
			rs.rep.Unusable(rs.severity, key, f.What, f.Remedy)
		default:
			rs.rep.Error(key, f.What, f.Remedy)
		}
	}
}

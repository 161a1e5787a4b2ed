package redfish

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/fence"
)

// chassis is what matters here of a Chassis resource.
type chassis struct {
	path string

	PowerState  string `json:"PowerState"`
	ChassisType string `json:"ChassisType"`
	Links       links  `json:"Links"`
}

// wide are the types of chassis that hold several machines, and stay on for the others.
var wide = []string{"Enclosure", "Rack", "Row", "Pod", "Shelf", "Zone"}

// parts are the types of chassis that are in a machine, or beside it, and may be off while it runs.
var parts = []string{"Card", "Component", "Expansion", "Module", "StorageEnclosure"}

// shared reports whether a chassis holds more than one machine.
func (c chassis) shared() bool {
	return slices.Contains(wide, c.ChassisType) || len(c.Links.of("ComputerSystems")) > 1
}

// power is the machine's: a system that says off is asked for its chassis, too. OpenBMC on x86 calls the system
// off as soon as it is told to switch it off, seconds before the power goes, and for ever when that fails.
func (e *errand) power(s system) (fence.PowerState, error) {
	e.remark.Store(nil)
	power, err := s.power()
	if power == fence.PowerOn && s.PowerState != "On" {
		e.remark.Store(new(fmt.Sprintf("PowerState is %q", s.PowerState)))
	}
	if err != nil || power == fence.PowerOn && e.housed.Load() {
		return power, err
	}
	own, err := e.chassisOf(s)
	switch {
	case err != nil: // while it is on, too: better to know that before it is shot in vain
		return fence.PowerUnknown, fmt.Errorf("%s is %v, and its chassis, which must be off too, can't be read: %w", s.path, power, err)
	case power == fence.PowerOn:
		e.housed.Store(true)
		return power, nil
	}
	if inner := slices.DeleteFunc(slices.Clone(own), func(c chassis) bool { return contains(c, own) }); len(inner) > 0 {
		own = inner // none are left where each is said to be in another one
	}
	for _, c := range own {
		switch {
		case c.PowerState == "Off":
		case slices.Contains(on, c.PowerState):
			text := fmt.Sprintf("system %s reports Off, but its chassis %s reports %s", lastPart(s.path), lastPart(c.path), c.PowerState)
			e.remark.Store(&text)
			return fence.PowerOn, nil
		default:
			return fence.PowerUnknown, unclear(c.path, c.PowerState)
		}
	}
	if err := e.started(s); err != nil {
		return fence.PowerUnknown, err
	}
	return fence.PowerOff, nil
}

// ErrStarting says that the BMC may not know the power yet.
var ErrStarting = fence.ErrBMCStarting

// started is nil unless the BMC says that it starts. OpenBMC calls system and chassis off until it has found
// out. A BMC that doesn't show its state is one that has none to show.
func (e *errand) started(s system) error {
	for _, path := range s.Links.of("ManagedBy") {
		var manager struct {
			Status struct {
				State string `json:"State"`
			} `json:"Status"`
		}
		err := e.get(path, &manager)
		if _, lost := errors.AsType[*lost](err); lost {
			return err
		}
		if err == nil && manager.Status.State == "Starting" {
			return ErrStarting
		}
	}
	return nil
}

// chassisOf are those with a power state that hold this machine alone.
func (e *errand) chassisOf(s system) (own []chassis, err error) {
	for _, path := range s.Links.of("Chassis") {
		c := chassis{path: path}
		if err := e.get(path, &c); err != nil {
			return nil, err
		}
		if c.PowerState != "" && !c.shared() { // many BMCs have no power state there
			own = append(own, c)
		}
	}
	return own, nil
}

// contains reports whether a chassis is around another one, which then says more of the machine. A part of the machine doesn't.
func contains(c chassis, others []chassis) bool {
	same := func(path string) bool { return strings.TrimRight(path, "/") == strings.TrimRight(c.path, "/") }
	return slices.ContainsFunc(others, func(o chassis) bool {
		return !same(o.path) && !slices.Contains(parts, o.ChassisType) && slices.ContainsFunc(o.Links.of("ContainedBy"), same)
	})
}

// links are a resource's, by name. What isn't a link is none, and no error: BMCs that write them in their own
// way can be fenced with all the same.
type links map[string]json.RawMessage

func (l *links) UnmarshalJSON(text []byte) error {
	var all map[string]json.RawMessage
	if json.Unmarshal(text, &all) == nil {
		*l = all
	}
	return nil
}

// of are the paths under a name, which has one link or a list of them.
func (l links) of(name string) []string {
	var all []json.RawMessage
	if json.Unmarshal(l[name], &all) != nil {
		all = []json.RawMessage{l[name]}
	}
	var paths []string
	for _, one := range all {
		var link struct {
			Path string `json:"@odata.id"`
		}
		if json.Unmarshal(one, &link) != nil {
			json.Unmarshal(one, &link.Path) // Cisco's older BMCs have the bare path
		}
		if link.Path != "" {
			paths = append(paths, link.Path)
		}
	}
	return paths
}

package api

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/solevip/solevip/internal/text/printable"
)

// VirtualServer is a load-balanced service as the node that was asked sees it.
type VirtualServer struct {
	Name      string   `json:"name"`
	Group     string   `json:"group,omitempty"` // empty: it belongs to the node
	Active    bool     `json:"active"`          // this node holds its group, or it has none
	Services  []string `json:"services"`        // such as "tcp 10.0.0.100:80" or "mark 7"
	Scheduler string   `json:"scheduler"`
	Quorum    bool     `json:"quorum"`
	// LiveWeight is the sum over the healthy real servers. NeededWeight keeps the quorum, or gains it.
	LiveWeight   int64        `json:"live_weight"`
	NeededWeight int64        `json:"needed_weight"`
	RealServers  []RealServer `json:"real_servers"`
}

// The states of a real server.
const (
	ServerUp       = "up"
	ServerDown     = "down"
	ServerUnknown  = "unknown"  // a check has not answered yet
	ServerStandby  = "standby"  // the sorry server with a quorum, or a healthy server that it replaces
	ServerDraining = "draining" // no longer in the file; it keeps its connections for a while
)

// RealServer is a server behind a virtual server. Its counters are summed over the services.
type RealServer struct {
	Address             string        `json:"address"`
	Sorry               bool          `json:"sorry,omitempty"`
	State               string        `json:"state"`
	Forwarding          string        `json:"forwarding"`
	Weight              int           `json:"weight"` // in the kernel; 0 when it isn't there
	ConfiguredWeight    int           `json:"configured_weight"`
	ActiveConnections   int           `json:"active_connections"`
	InactiveConnections int           `json:"inactive_connections"`
	Connections         uint64        `json:"connections"` // since it was added to the kernel
	BytesIn             uint64        `json:"bytes_in"`
	BytesOut            uint64        `json:"bytes_out"`
	Checks              []ServerCheck `json:"checks,omitempty"`
}

// ServerCheck is a health check of a real server.
type ServerCheck struct {
	Name  string `json:"name"`
	State string `json:"state"`          // good, bad, unknown
	Said  string `json:"said,omitempty"` // its last answer, if that was bad
}

// Summary describes a virtual server in one line.
func (v VirtualServer) Summary() string {
	const shown = 3
	text := printable.ListFirst(v.Services, shown) + ", scheduler " + v.Scheduler
	if !v.Active {
		text += ", ready as backup of " + v.Group
	}
	if !v.Quorum {
		text += fmt.Sprintf(", NO QUORUM (weight %d, needs %d)", v.LiveWeight, v.NeededWeight)
	}
	return text
}

// Label is the server's address, and says if it is the sorry server.
func (r RealServer) Label() string {
	if r.Sorry {
		return r.Address + " (sorry)"
	}
	return r.Address
}

// Answers says what each check said last.
func (r RealServer) Answers() string {
	var all []string
	for _, c := range r.Checks {
		all = append(all, c.Name+": "+cmp.Or(c.Said, c.State))
	}
	return strings.Join(all, "; ")
}

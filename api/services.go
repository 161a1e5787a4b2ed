package api

// Service is one item of a group's services, with its state on each member.
type Service struct {
	Kind string `json:"kind"` // unit, mount, agent; addresses for the place of the group's addresses
	// Name is a unit's full name, a mount's path, the id of an agent, or "addresses".
	Name string `json:"name"`
	// Members has the first choice first. Without a ledger it has only the node that was asked.
	Members []ServiceMember `json:"members"`
}

// ServiceAddresses is the kind and the name of the item that stands for the group's addresses.
const ServiceAddresses = "addresses"

// ServiceMember is the state of an item on one member.
type ServiceMember struct {
	Node   string       `json:"node"`
	State  ServiceState `json:"state"`
	Reason string       `json:"reason,omitempty"` // explains the state
	Action string       `json:"action,omitempty"` // starting or stopping, while the daemon does that
	// Stray says that it is not stopped although the member doesn't hold the group.
	Stray bool `json:"stray,omitempty"`
	// StopFailed says that it was not seen stopped after its last stop.
	StopFailed bool   `json:"stop_failed,omitempty"`
	Restarts   int    `json:"restarts,omitempty"`   // within the last ten minutes
	LastError  string `json:"last_error,omitempty"` // it stays until that member reloads
	Note       string `json:"note,omitempty"`       // such as the processes that a stop has ended
	// Pending says how the member's file differs from what it has started: added, changed or removed.
	Pending string `json:"pending,omitempty"`
}

// ServiceState is what a member last saw of an item, or why that is not known.
type ServiceState string

// The states that a member reports.
const (
	ServiceRunning  ServiceState = "running" // also a mount that is mounted, and addresses that are up
	ServiceStopped  ServiceState = "stopped"
	ServiceChanging ServiceState = "changing" // it is starting or stopping
	ServiceFailed   ServiceState = "failed"
	ServiceInvalid  ServiceState = "invalid" // it is not installed, or its settings are wrong
	ServiceUnknown  ServiceState = "unknown" // the member's probe failed
	ServiceProbing  ServiceState = "probing" // the member's first probe has no answer yet
)

// The states of an item for which there is no current report.
const (
	ServiceNodeSilent ServiceState = "node-silent"
	ServiceNodeFenced ServiceState = "node-fenced"
	// ServiceUnreported is the state without a quorum, and of an item that a member's report lacks.
	ServiceUnreported ServiceState = "unreported"
)

// Service returns the item of that name. It is zero if the group has none.
func (g Group) Service(name string) Service {
	for _, s := range g.Services {
		if s.Name == name {
			return s
		}
	}
	return Service{}
}

// On returns the item's state on a member. It is zero for any other node.
func (s Service) On(node string) ServiceMember {
	for _, m := range s.Members {
		if m.Node == node {
			return m
		}
	}
	return ServiceMember{}
}

// UpInPart reports whether the holder has the addresses up, but not all of the group's services.
func (g Group) UpInPart() bool {
	return g.Verdict.State == StateDown && !g.Held && g.Service(ServiceAddresses).On(g.Holder).State == ServiceRunning
}

package page

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/rewrite"
)

// hidden replaces a message.
const hidden = "(details: sudo solevip status)"

// plainFields are the fields of a status that hold a name, an address, a state or a time. Any other
// field may quote a hook, a check or a device, so a new one is hidden until it is listed here.
var plainFields = []string{
	"Action", "Address", "Addresses", "At", "Boot", "By", "Cluster", "Device", "Ends", "Evidence", "First", "Fork",
	"Forwarding", "From", "GTID", "Group", "Groups", "Holder", "Holds", "InForce", "Interface", "Kind", "KnownAs",
	"LSN", "Leader", "MAC", "Manager", "Managers", "Members", "Method", "Name", "Next", "NoQuorumWithout", "Node",
	"Outcome", "Partner", "Phase", "Position", "Power", "PoweredOn", "Preferred", "Previous", "Protection", "Reads",
	"ReportedBy", "Role", "RunOn", "Scheduler", "Section", "Services", "Since", "Spare", "State", "Successor",
	"Suspect", "Target", "To", "UpOn", "Version", "WaitsFor", "Writer",
}

// WithoutText returns a node whose status has no messages, for readers who must not see hooks'
// output. Names, states, codes and numbers stay.
func WithoutText(n Node) Node { return withoutText{n} }

type withoutText struct{ node Node }

func (n withoutText) Status(ctx context.Context) (api.Status, error) {
	s, err := n.node.Status(ctx)
	if err != nil {
		return api.Status{}, errors.New("the daemon doesn't answer " + hidden)
	}
	return rewrite.Strings(s, hideText), nil
}

func hideText(field reflect.StructField, text string) string {
	switch {
	case field.Type == nil: // a map's keys are names
		return text
	case field.Type == reflect.TypeFor[api.FenceCauses](): // a list in a string, which quotes devices
		return string(problem.ListFenceCauses(rewrite.Strings(api.FenceCauses(text).All(), hideText)...))
	case field.Type.Kind() == reflect.String && field.Type != reflect.TypeFor[string](): // a code or a state
		return text
	case slices.Contains(plainFields, field.Name):
		return text
	case field.Name == "Remedy" || field.Name == "Command":
		return ""
	}
	return hidden
}

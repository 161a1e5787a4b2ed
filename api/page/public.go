package page

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/rewrite"
)

// hidden replaces a message.
const hidden = "(details: sudo solevip status)"

// plainFields are the JSON names of the fields that hold a name, an address, a state or a time. Any
// other field may quote a hook, a check or a device, so a new one is hidden until it is listed here.
var plainFields = []string{
	"action", "address", "addresses", "at", "boot", "by", "cluster", "device", "ends", "equal_at", "evidence",
	"first", "fork", "forwarding", "from", "group", "groups", "gtid", "holder", "holds", "interface", "kind",
	"known_as", "leader", "lsn", "mac", "manager", "managers", "members", "method", "name", "next",
	"no_quorum_without", "node", "outcome", "partner", "phase", "position", "power", "powered_on", "preferred",
	"previous", "protection", "protection_in_force", "reads", "reported_by", "role", "run_on", "scheduler",
	"section", "services", "since", "spare", "state", "successor", "suspect", "target", "to", "up_on", "version",
	"waits_for", "writer",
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
	switch name, _, _ := strings.Cut(field.Tag.Get("json"), ","); {
	case field.Type == nil: // a map's keys are names
		return text
	case field.Type == reflect.TypeFor[api.FenceCauses](): // a list in a string, which quotes devices
		return string(problem.ListFenceCauses(rewrite.Strings(api.FenceCauses(text).All(), hideText)...))
	case field.Type.Kind() == reflect.String && field.Type != reflect.TypeFor[string](): // a code or a state
		return text
	case slices.Contains(plainFields, name):
		return text
	case name == "remedy" || name == "command":
		return ""
	}
	return hidden
}

package page

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
)

// ServiceTable is a group's services in words, with a column for each member.
type ServiceTable struct {
	Group   string
	Members []string
	Rows    []ServiceRow
	Notes   []string // the members' reasons, last errors and notes, each on one line
}

// ServiceRow is one item, with its state on each of the table's members.
type ServiceRow struct {
	Name  string
	Cells []Headline
}

// ServiceTables returns a table for each group that has services.
func ServiceTables(s api.Status) (out []ServiceTable) {
	for _, g := range s.Groups {
		if len(g.Services) == 0 || len(g.Services[0].Members) == 0 {
			continue
		}
		t := ServiceTable{Group: g.Name}
		for _, m := range g.Services[0].Members {
			t.Members = append(t.Members, m.Node)
		}
		for _, item := range g.Services {
			row := ServiceRow{Name: item.Name}
			if item.Kind == api.ServiceAddresses {
				row.Name = cmp.Or(listed(g.Endpoints()), item.Name)
			}
			for _, m := range item.Members {
				row.Cells = append(row.Cells, answer{mark: serviceMark(g, m), Text: serviceState(item.Kind, m) + serviceRemarks(m)}.headline())
				t.Notes = append(t.Notes, serviceNotes(item.Name, m)...)
			}
			t.Rows = append(t.Rows, row)
		}
		out = append(out, t)
	}
	return out
}

func serviceMark(g api.Group, m api.ServiceMember) mark {
	switch {
	case m.Stray || m.StopFailed || m.State == api.ServiceFailed || m.State == api.ServiceInvalid:
		return no
	case m.Action != "" || m.Pending != "" || m.State == api.ServiceChanging:
		return todo
	case m.State == api.ServiceRunning:
		return yes
	case m.State == api.ServiceStopped && m.Node == g.Holder:
		return no
	case m.State == api.ServiceStopped || m.State == api.ServiceNodeFenced:
		return none
	}
	return unknown
}

var serviceWords = map[api.ServiceState]string{
	api.ServiceChanging: "starting or stopping", api.ServiceInvalid: "can't run", api.ServiceUnknown: "probe failed",
	api.ServiceNodeSilent: "node not responding", api.ServiceNodeFenced: "node fenced", api.ServiceUnreported: "no report",
}

func serviceState(kind string, m api.ServiceMember) string {
	switch {
	case m.Action != "":
		return m.Action
	case m.Pending == "added" && m.State == api.ServiceProbing: // it is not probed while it waits
		return "not started"
	case kind == "mount" && m.State == api.ServiceRunning:
		return "mounted"
	case kind == "mount" && m.State == api.ServiceStopped:
		return "unmounted"
	case kind == api.ServiceAddresses && m.State == api.ServiceRunning:
		return "up"
	case kind == api.ServiceAddresses && m.State == api.ServiceStopped:
		return "down"
	}
	return cmp.Or(serviceWords[m.State], string(m.State))
}

func serviceRemarks(m api.ServiceMember) (text string) {
	if m.Stray {
		text += ", but should be stopped"
	}
	if m.StopFailed {
		text += ", stop failed"
	}
	if m.Restarts > 0 {
		text += ", restarted " + plural(m.Restarts, "once", fmt.Sprintf("%d times", m.Restarts))
	}
	if m.Pending != "" {
		text += ", configuration " + m.Pending + " by a reload"
	}
	return text
}

func serviceNotes(name string, m api.ServiceMember) (out []string) {
	subject := name + " on " + m.Node + ": "
	if m.Reason != "" && m.Reason != m.LastError {
		out = append(out, subject+m.Reason)
	}
	if m.LastError != "" {
		out = append(out, "last error of "+subject+m.LastError)
	}
	if m.Note != "" {
		out = append(out, subject+m.Note)
	}
	return slices.Compact(out)
}

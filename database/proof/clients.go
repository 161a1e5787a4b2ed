package proof

import (
	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/internal/problem"
)

// Clients returns the primary's report on its clients. It is zero unless that is of the present epoch.
func (k Known) Clients() clients.Report {
	in, report := k.Record.Groups[k.Group], k.primarySide().Clients
	if !in.Writes() || in.Data.IsDetached() || report.Epoch != in.Epoch {
		return clients.Report{}
	}
	return report
}

// MissingClients is the problem of a running primary to which no client has come back, or zero. Its
// command is the next step on the way back.
func (c Case) MissingClients() problem.Problem {
	report, primary := c.Clients(), c.primarySide()
	if report.State != clients.Missing || !c.Alive(primary.Node) || !primary.Writable {
		return problem.Problem{}
	}
	back, dismiss := report.LastOn, problem.Solevip("db", "dismiss", c.Name)
	switchover := problem.Solevip("switchover", c.Name, "--to", back)
	p := problem.Problem{
		Code: problem.ClientsMissing, Group: c.Name, Node: primary.Node,
		What:   "no client has come back since the move from " + back + " to " + primary.Node,
		Remedy: "check the firewall, the routes and the database server's log on " + primary.Node + "; ",
	}
	onPurpose := "if the clients were stopped on purpose"
	switch {
	case back == primary.Node:
		p.What = "no client has come back, even after the move back to " + back
		p.Remedy, p.Command = "check the clients and the network; "+onPurpose, dismiss
	case c.Record.Nodes[back].OutOfService != "":
		p.Remedy += onPurpose + ", run " + dismiss + "; to move back with " + switchover + ", first"
		p.Command = problem.Solevip("node", "online", back)
	case c.Replicates(back) && c.Obstacle(back) == "":
		p.Remedy, p.Command = p.Remedy+onPurpose+", run "+dismiss+"; to move back", switchover
	default:
		p.Remedy += onPurpose + ", run " + dismiss + "; once " + back + " is a healthy replica, run " + switchover
	}
	return p
}

package examine

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/databases"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/listening"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/network"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// nodePortProblems locates this node's servers, and lists what is in the way of its node ports.
func nodePortProblems(conf config.Config, node string) (all []problem.Problem) {
	for _, g := range ownGroups(conf, node) {
		if g.NodePort == 0 {
			continue
		}
		of, _ := conf.Group(cmp.Or(g.Reads, g.Name))
		_, _ = databases.LocalDriver(of, "", slog.New(slog.DiscardHandler)) // sets the port, if it finds the server
		if fault := network.NodePortFault(conf, g); fault != "" {
			all = append(all, problem.Problem{Code: problem.NodePortTaken, Group: g.Name, What: fault, Remedy: "change node_port"})
		} else {
			p := network.NodePorts(conf, node)[g.Name]
			all = slices.Concat(all, p.Taken(g.Name), listening.UnservedNodePort(g, node, p.Server))
		}
	}
	return all
}

// UnusablePorts refuses a reload that adds a node port that can't work. Otherwise it only warns.
func UnusablePorts(file, node string, is reload.InForce, conf *config.Config) (refusals config.Errors) {
	for _, why := range nodePortProblems(*conf, cmp.Or(node, thisNode(*conf))) {
		was, _ := is.Conf.Group(why.Group)
		if will, _ := conf.Group(why.Group); is.Known && was.NodePort != will.NodePort {
			refusals = append(refusals, groupProblem(file, why.Group, why))
		} else {
			conf.Warnings = append(conf.Warnings, groupProblem(file, why.Group, why))
		}
	}
	return refusals
}

// checkNodePorts also completes the host's requirements with the ports of the servers.
func (e *hostExam) checkNodePorts() (out []doctor.Finding) {
	found := nodePortProblems(e.conf, e.node)
	for _, p := range found {
		if !slices.ContainsFunc(e.status.Problems, func(o problem.Problem) bool { return o.Code == p.Code && o.Group == p.Group && o.Node == e.node }) {
			out = append(out, doctor.Of(doctor.Problem, "group "+p.Group, p))
		}
	}
	ports := network.NodePorts(e.conf, e.node)
	for _, group := range slices.Sorted(maps.Keys(ports)) {
		p := ports[group]
		if e.wants.NodePorts = append(e.wants.NodePorts, doctor.NodePort(p)); len(found) == 0 {
			out = append(out, doctor.Finding{Level: doctor.OK, About: fmt.Sprint("port ", p.Port),
				What: "leads to the database server while this node holds " + group})
		}
	}
	return out
}

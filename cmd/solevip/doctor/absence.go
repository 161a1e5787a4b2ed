package doctor

import (
	"cmp"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Contact is how far a trial got at another node. The furthest of all its paths counts.
type Contact int

// The contacts, in order.
const (
	NotTried       Contact = iota
	NoAnswer               // nothing came back
	MachineAnswers         // on a port that says nothing about the daemon
	NobodyListens          // a port of the daemon refused the connection
	PortAccepts            // a port of the daemon took the connection, as the kernel does for a frozen process
	DaemonAnswers
)

// Other is another node of the cluster, with all that the trials showed of it.
type Other struct {
	Name    string
	Contact Contact
	Refuses string    // the address at which nobody listens
	Paths   []Finding // of each path that was tried
	Fence   Fence     // zero if no device was checked
}

// NodeState is the conclusion about another node, from the ledger and all trials together.
type NodeState struct {
	Node string
	// Findings replace those of its paths and of its fence devices.
	Findings []Finding
	// Summary is the code of the finding that says why the node is out of service; "" if it serves.
	Summary api.Code
	// Excused says that the ledger explains why its paths fail, so they prove nothing of a firewall.
	Excused bool
	// Gone says that its daemon did not answer.
	Gone bool
}

// IsRenewing reports whether the ledger shows that a node's daemon runs.
func IsRenewing(s api.Status, node string) bool {
	n, known := inLedger(s, node)
	return known && isRenewing(n)
}

// Absent reports whether the ledger shows that a node's daemon does not take part.
func Absent(s api.Status, node string) bool {
	n, known := inLedger(s, node)
	return known && !isRenewing(n)
}

func isRenewing(n api.Machine) bool { return n.RenewalAgeMS >= 0 && !n.Silent && !n.Fenced }

// inLedger is a node as the ledger has it now. That is not known unless both nodes reach it.
func inLedger(s api.Status, node string) (_ api.Machine, known bool) {
	i := slices.IndexFunc(s.Nodes, func(n api.Machine) bool { return n.Name == node })
	if i < 0 || !s.Quorum || !s.Protected() || s.Nodes[i].Failsafe {
		return api.Machine{}, false
	}
	return s.Nodes[i], true
}

// Judge has one finding for a node that is off, silent, stopped or on standby. Only a node that runs
// keeps a finding for each path. The status is zero where no daemon runs.
func (o Other) Judge(s api.Status) NodeState {
	n, known := inLedger(s, o.Name)
	absent := known && !isRenewing(n)
	var sum Finding
	// The trials are younger than the ledger, so an answer counts first.
	switch {
	case known && !absent && n.OutOfService == "", !known && (o.Contact == NotTried || o.Contact >= PortAccepts):
		return NodeState{Node: o.Name, Findings: slices.Concat(o.Paths, o.fence())}
	case known && !absent:
		return o.running(o.line(Warning, said(s, problem.NewNodeOutOfService(n.Name, n.OutOfService))))
	case o.Contact == DaemonAnswers:
		return o.running(o.apart(n))
	case o.Contact == PortAccepts:
		sum = o.hangs()
	case n.OutOfService != "" && !n.Fenced:
		sum = o.resting(n)
	case o.Contact >= MachineAnswers:
		sum = o.stopped(n, known)
	case n.PoweredOn && !o.Fence.Off:
		sum = o.line(Problem, problem.NewNodePoweredOn(o.Name, ""))
	case n.Fenced:
		sum = o.line(Problem, fenced(s, o.Name))
	case known:
		sum = o.silent(n)
	default:
		sum = o.unanswered()
	}
	if cycle := said(s, api.Problem{Code: problem.NodeLeftOff, Node: o.Name}); cycle.What != "" && o.Contact <= NoAnswer {
		sum.What += "; " + cycle.What
	}
	out := NodeState{Node: o.Name, Findings: []Finding{sum}, Summary: sum.Code, Excused: known, Gone: true}
	// A device that fails matters until the node is proved off. One that works is shown only if it was
	// asked just now, for lack of a daemon, and the summary does not quote it.
	if quoted := o.Fence.Off && o.Contact == NoAnswer; o.Fence.Fails && sum.Code != problem.NodeFenced || s.Node == "" && !quoted {
		out.Findings = append(out.Findings, o.fence()...)
	}
	return out
}

func (o Other) line(level Level, p api.Problem) Finding {
	return Of(level, "peer "+o.Name, p).of(o.Name)
}

func (o Other) fence() []Finding {
	if o.Fence.Node == "" {
		return nil
	}
	return []Finding{o.Fence.Judge()}
}

// running is for a node whose daemon runs, and does not serve. A path that fails is still news.
func (o Other) running(sum Finding) NodeState {
	failed := slices.DeleteFunc(slices.Concat(o.Paths, o.fence()), func(f Finding) bool { return f.Level == OK })
	return NodeState{Node: o.Name, Findings: append([]Finding{sum}, failed...), Summary: sum.Code}
}

// fenced says who proved a node off, and why.
func fenced(s api.Status, node string) api.Problem {
	i := slices.IndexFunc(s.Fences, func(f api.Fence) bool { return f.Target == node && f.State == "off" })
	if i < 0 {
		return said(s, problem.NewNodeFenced(node, ""))
	}
	f := s.Fences[i]
	by := f.By
	if f.Operator != "" {
		by = "operator " + f.Operator
	}
	p := problem.NewNodeFenced(node, "by "+by+": "+cmp.Or(f.Reason, "the node stopped responding"))
	p.Remedy = problem.NewNodeFenced(node, f.Reason).Remedy
	return p
}

// said is a problem in the words of the status, if that has it.
func said(s api.Status, p api.Problem) api.Problem {
	if i := slices.IndexFunc(s.Problems, func(q api.Problem) bool { return q.Code == p.Code && q.Node == p.Node }); i >= 0 {
		return s.Problems[i]
	}
	return p
}

// resting is a node on standby that does not beat. An operator took it out, so it is no problem.
func (o Other) resting(n api.Machine) Finding {
	p := problem.NewNodeOutOfService(n.Name, n.OutOfService)
	p.What, p.Remedy = p.What+", and is not responding", "when the work is done, start the machine and its daemon, then"
	if o.Contact >= MachineAnswers {
		p.Remedy = "when the work is done, start its daemon, then"
	}
	return o.line(Warning, p)
}

// apart is a daemon that answers this node, and does not beat.
func (o Other) apart(n api.Machine) Finding {
	p := api.Problem{
		Code: problem.NodeSilent, What: "the daemon responds, but does not renew its lease",
		Remedy: "if that lasts, find the cause", Command: problem.Solevip("doctor"), RunOn: o.Name,
	}
	if n.Fenced {
		p.What = "was fenced; the daemon responds, but the node has not rejoined after a reboot"
	}
	return o.line(Warning, p)
}

func (o Other) hangs() Finding {
	return o.line(Problem, api.Problem{
		Code: problem.DaemonHangs, What: "the daemon accepts connections, but is not responding",
		Remedy: "find the cause", Command: problem.Solevip("doctor"), RunOn: o.Name,
	})
}

// stopped is a machine that is up, and shows no sign of a daemon.
func (o Other) stopped(n api.Machine, known bool) Finding {
	p := api.Problem{Code: problem.DaemonStopped, What: "the daemon is not running: nothing listens at " + o.Refuses, Remedy: "start the daemon"}
	if known {
		p.Remedy, p.Command, p.RunOn = "start the daemon", problem.Command("systemctl", "start", "solevip"), o.Name
	}
	if o.Contact == MachineAnswers {
		p.What, p.Remedy = "the machine is up, but the daemon is not responding", "if the daemon is running, run solevip doctor on that node; otherwise start the daemon"
	}
	if n.Fenced {
		p.What = "was fenced, and is powered on again; " + p.What
	}
	return o.line(Warning, p)
}

// silent is a node that does not beat, and of which nothing else was heard. Nothing proves it off.
func (o Other) silent(n api.Machine) Finding {
	p, level := problem.NewNodeSilent(o.Name), Problem
	if n.RenewalAgeMS < 0 {
		p.What = o.Name + " has never joined the cluster"
	}
	switch {
	case o.Fence.Off:
		p.What, p.Remedy, p.Command, p.RunOn = p.What+", and its fence device reports power off", "find out why, then power the machine on", "", ""
	case o.Contact == NotTried: // this node needs no path to it
		level = Warning
	default:
		p.What += ", and its machine is unreachable"
	}
	return o.line(level, p)
}

// unanswered is a node that answers on no path, while no ledger says why.
func (o Other) unanswered() Finding {
	p := api.Problem{
		Code: problem.PeerUnreachable, What: "is unreachable, and this node can't read the ledger to find out why",
		Remedy: "check that the machine is up and runs solevip; if it does, check its address in the configuration and the network between the two",
	}
	switch {
	case o.Fence.Off:
		p.What, p.Remedy = "is unreachable, and its fence device reports power off", "find out why, then power the machine on"
	case len(o.Paths) == 1:
		return o.Paths[0]
	}
	return o.line(Worst(o.Paths), p)
}

package page

import (
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
)

// task is something for a human, with the command to type, if one does it.
type task struct{ Text, Command string }

// tasks are what somebody must do, worst first: for the nodes in trouble, then what else the node that was asked warns of,
// then what the others do.
func tasks(s api.Status) []task {
	out, told := fences(s)
	if s.Quorum {
		out = append(out, returns(s)...)
	} else { // without one nothing can be confirmed
		out = append(returns(s), out...)
	}
	for _, text := range s.Warnings {
		if !slices.ContainsFunc(told, func(command string) bool { return strings.HasSuffix(text, ": "+command) }) {
			out = append(out, split(s, s.Brief(text)))
		}
	}
	return append(out, peerTasks(s)...)
}

// fences are for the nodes that can't be fenced, whether somebody waits for that or not yet; and the commands at the end of the warnings
// that say the same for each group.
func fences(s api.Status) (out []task, told []string) {
	for _, n := range s.Nodes {
		waiting := blocked(s, n.Name)
		confirm, test := "solevip fence confirm "+n.Name, "solevip fence test "+n.Name
		switch {
		case len(waiting) > 0:
			why := ""
			if f, failed := s.LastFailed(n.Name); failed && f.Detail != "" {
				why = " (" + brief(f.Cause()) + ")"
			}
			text := fmt.Sprintf("%s can't be proved off%s, so no node may take %s. Repair its fence device, or boot it. Or make sure that it has no power, then:", n.Name, why, listed(waiting))
			out = append(out, task{text, confirm + ` --reason "WHAT YOU SAW"`})
			told = append(told, confirm)
		case n.FencePathOK != nil && !*n.FencePathOK:
			out = append(out, cannotFence(s.Node, n.Name, n.FencePaths...))
		default:
			continue
		}
		told = append(told, test)
	}
	return out, told
}

// cannotFence is the task for a member whose check of another's fence devices failed.
func cannotFence(node, target string, paths ...api.FencePath) task {
	why := ""
	if i := slices.IndexFunc(paths, func(p api.FencePath) bool { return p.Error != "" }); i >= 0 {
		why = " (" + paths[i].Cause() + ")"
	}
	text := fmt.Sprintf("%s can't fence %s%s, so it can't take over if %[2]s fails. Repair the fence device, then run on %[1]s:", node, target, why)
	return task{text, "solevip fence test " + target}
}

// blocked are the groups that nobody may take, because a node could not be proved harmless.
func blocked(s api.Status, node string) []string {
	var out []string
	for _, g := range s.Groups {
		if g.Blocked != "" && g.Suspect == node && !spared(s, g) {
			out = append(out, g.Name)
		}
	}
	return out
}

// spared reports whether a group waits for a node that nobody may fence: it runs, or it ran when
// the ledger was begun anew. What is to be done then is in the warning.
func spared(s api.Status, g api.Group) bool {
	runs := slices.ContainsFunc(s.Nodes, func(n api.Machine) bool { return n.Name == g.Suspect && n.BeatAgeMS >= 0 && !n.Silent })
	return g.Blocked != "" && (runs || strings.Contains(g.Blocked, "begun anew"))
}

// returns are for the nodes that are missing, unless they are being fenced.
func returns(s api.Status) []task {
	if !s.Protected() || s.OtherLedger { // nobody beats, or this node can't see it
		return nil
	}
	var fenced, silent []string
	for _, n := range s.Nodes {
		switch {
		case n.Name == s.Node || n.BeatAgeMS >= 0 && !n.Silent && !n.Fenced:
		case s.Quorum && (fencerOf(s, n.Name) != "" || len(blocked(s, n.Name)) > 0):
		case n.Fenced:
			fenced = append(fenced, n.Name)
		default:
			silent = append(silent, n.Name)
		}
	}
	var out []task
	if len(silent) > 0 {
		out = append(out, task{listed(silent) + plural(len(silent), " is", " are") + " silent. Check that the machine is up and reachable, then start the daemon there:", "systemctl start solevip"})
	}
	if len(fenced) > 0 {
		out = append(out, task{Text: listed(fenced) + plural(len(fenced), " was", " were") + " fenced. Find out why, then switch the machine on."})
	}
	return out
}

// split finds the command at the end of a warning. Warnings quote operators, devices and other routers, so nothing that could do harm
// is shown as something to type.
func split(s api.Status, text string) task {
	commands := []string{"solevip maintenance off"}
	for _, n := range s.Nodes {
		commands = append(commands, "solevip fence test "+n.Name, "solevip fence unfence "+n.Name, "solevip node online "+n.Name, "solevip fence confirm "+n.Name+" --former")
		if slices.ContainsFunc(s.Groups, func(g api.Group) bool { return g.Suspect == n.Name && g.Database != nil && spared(s, g) }) {
			commands = append(commands, "solevip fence confirm "+n.Name) // its former boot: the command asks before it acts
		}
	}
	for _, c := range commands {
		if before, ends := strings.CutSuffix(text, ": "+c); ends {
			return task{before + ":", c}
		}
	}
	return task{Text: text}
}

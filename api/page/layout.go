package page

import (
	"cmp"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/dbstatus"
	"github.com/solevip/solevip/internal/problem"
)

// render writes the whole page.
func render(v view) []byte {
	var w writer
	w.print(`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>%s</title>
<link rel="icon" href="data:,">
<noscript><meta http-equiv="refresh" content="5"></noscript>
`, v.Title())
	w.verbatim("<style>" + style + "</style>\n</head>\n<body>\n<main id=\"truth\">\n")
	if v.Silent == "" {
		w.answers(v)
		w.details(v)
	}
	w.print("</main>\n")
	w.silence(v)
	w.verbatim("<script>" + script + "</script>\n</body>\n</html>\n")
	return w.page.Bytes()
}

// answers are what the page begins with.
func (w *writer) answers(v view) {
	now := v.Now.UTC()
	w.print(`<header>
<h1>%s</h1>
<p>as <b>%s</b> sees it at <time datetime="%s">%s UTC</time></p>
</header>
`, cmp.Or(v.Cluster, "solevip"), v.Node, now.Format(time.RFC3339), now.Format(time.TimeOnly))
	list(w, "<section id=\"verdicts\">\n", v.Lines, w.line, "</section>\n")
	w.answer("human", v.Human, func() { list(w, "<ol>\n", v.Tasks, w.task, "</ol>\n") })
	w.answer("quorum", v.Quorum, func() {})
	w.answer("fencing", v.Fencing, func() { list(w, "<ul>\n", v.Targets, w.target, "</ul>\n") })
}

// details are the sections below the answers. One that has nothing to show is left out.
func (w *writer) details(v view) {
	if all := ServiceTables(v.Status); len(all) > 0 {
		w.section("services", "Services", func() { list(w, "", all, w.services, "") })
	}
	for _, line := range v.drain() {
		w.section("drain", "Drain", func() { w.print("<small>%s</small>\n", line) })
	}
	if len(v.Failbacks) > 0 {
		w.section("failback", "Failback", func() {
			list(w, "", v.Failbacks, func(line string) { w.print("<small>%s</small>\n", line) }, "")
		})
	}
	if len(v.Changes) > 0 {
		w.section("changes", "Recent changes", func() { list(w, "<ul>\n", v.Changes, w.change, "</ul>\n") })
	}
	if v.Protected() {
		w.section("nodes", "Nodes", func() {
			list(w, "<table>\n<tr><th>node<th>lease renewed<th>state\n", v.Nodes, func(n api.Machine) { w.node(v.Status, n) }, "</table>\n")
			for _, why := range v.Ineligible {
				w.print("<p>%s</p>\n", why)
			}
		})
	}
	if len(v.Served) > 0 {
		w.section("served", "Clusters served", func() {
			list(w, "<table>\n<tr><th>cluster<th>node<th>lease renewed<th>holds\n", v.Served, w.served, "</table>\n")
		})
	}
	if len(v.Databases) > 0 {
		w.section("databases", "Databases", func() { list(w, "<ul>\n", v.Databases, w.database, "</ul>\n") })
	}
	if all := v.Balanced(); len(all) > 0 {
		w.section("balancing", "Virtual servers on "+v.Node, func() { list(w, "", all, w.virtualServer, "") })
	}
	if len(v.Checks) > 0 {
		w.section("checks", "Health checks on "+v.Node, func() { list(w, "<ul>\n", v.Checks, w.check, "</ul>\n") })
	}
	w.print(`<footer>Read-only. <a href="v1/status">The same as JSON</a> · solevip %s</footer>`+"\n", v.Version)
}

// silence is shown in place of the status when the node doesn't answer, now or later.
func (w *writer) silence(v view) {
	w.print(`<aside id="silence" role="alert"`)
	why := v.Node + " has not responded since " + v.Now.UTC().Format(time.TimeOnly) + " UTC. Its last status may be out of date, so it is hidden."
	if v.Silent != "" {
		w.print(` class="now"`)
		why = "The solevip daemon is not responding (" + v.Silent + ")."
	}
	w.print(`>
<h1 class="unknown"><i class="unknown">?</i> No answer from %s</h1>
<p>%s</p>
<p>The daemon, the machine or your connection is down. Run on another node:</p>
<pre tabindex="0">solevip status</pre>
<p>and on %s:</p>
<pre tabindex="0">systemctl status solevip</pre>
</aside>
`, v.Node, why, v.Node)
}

func (w *writer) section(id, title string, body func()) {
	w.print("<section id=\"%s\">\n<h2>%s</h2>\n", id, title)
	body()
	w.print("</section>\n")
}

func (w *writer) answer(id string, a answer, body func()) {
	w.print("<section id=\"%s\">\n", id)
	w.heading(a)
	body()
	w.print("</section>\n")
}

func (w *writer) heading(a answer) {
	w.print(`<h2 class="%s">`, a.Class)
	w.sign(a.mark)
	w.print(" <span>%s</span></h2>\n", a.Text)
	w.optional("<p>%s</p>\n", a.More)
}

func (w *writer) sign(m mark) { w.print(`<i class="%s">%s</i>`, m.Class, m.Sign) }

// item begins the entry of a list.
func (w *writer) item(m mark, name string) {
	w.print("<li>")
	w.sign(m)
	w.print(" <b>%s</b>", name)
}

func (w *writer) line(l line) {
	w.heading(l.answer)
	switch len(l.Groups) {
	case 0:
	case 1:
		w.print("<p>")
		w.group(l.Groups[0])
		w.print("</p>\n")
	default:
		w.print("<details><summary>%s groups</summary>\n", len(l.Groups))
		list(w, "<ul>\n", l.Groups, func(g group) {
			w.print("<li><b>%s</b> ", g.Name)
			w.group(g)
			w.print("</li>\n")
		}, "</ul></details>\n")
	}
}

func (w *writer) group(g group) {
	w.print("<span>%s</span>", g.At())
	w.optional(" <b>%s</b>", g.Moving())
	if !g.Since.IsZero() {
		w.print(` <time datetime="%s">last change %s ago, %s</time>`, g.Since.ISO(), g.Since.Ago, g.Since.Clock())
	}
}

func (w *writer) target(t target) {
	w.item(t.mark, t.Name)
	if t.Failed {
		w.print("\n<small>the last fence could not confirm the power-off")
		w.optional(": %s", t.Cause)
		w.print("</small>")
	}
	w.optional("\n<small>%s</small>", t.Unchecked)
	for _, p := range t.FencePaths {
		says := cmp.Or(brief(p.Error), "no answer")
		if p.OK {
			says = "power " + p.Power
		}
		w.print("\n<small>%s: %s, %s</small>", p.Device, says, renewalAge(p.CheckAgeMS))
	}
	w.optional("\n<small>checked by %s</small>", t.Works)
	w.optional("\n<small>the check fails on %s</small>", t.Broken)
	w.print("</li>\n")
}

func (w *writer) task(t Task) {
	w.print("<li>%s", t.Lead())
	if t.Command != "" {
		w.print(`<div class="command"><small>on %s</small><pre tabindex="0">%s</pre></div>`, cmp.Or(t.RunOn, "any node"), t.Command)
	}
	w.print("</li>\n")
}

func (w *writer) change(c change) {
	w.print(`<li><time datetime="%s">%s, %s ago</time> `, c.At.ISO(), c.At.Clock(), c.At.Ago)
	switch {
	case len(c.Groups) > 0:
		w.print("%s %s</li>\n", c.Who(), c.Text)
	case c.Times > 1:
		w.print("%s, %s times</li>\n", c.Text, c.Times)
	default:
		w.print("%s</li>\n", c.Text)
	}
}

func (w *writer) node(s api.Status, n api.Machine) {
	w.print("<tr><td><b>%s</b>", n.Name)
	if n.Role == "arbiter" {
		w.print(" <small>arbiter</small>")
	}
	w.print("<td>%s<td>%s\n", renewalAge(n.RenewalAgeMS), NodeState(s, n))
}

func (w *writer) served(s api.Served) {
	for _, n := range s.Nodes {
		w.print("<tr><td>%s<td><b>%s</b><td>%s<td>%s\n", s.Cluster, n.Name, renewalAge(n.RenewalAgeMS), strings.Join(n.Holds, ", "))
	}
}

func (w *writer) database(d database) {
	w.item(d.mark, d.Name)
	w.optional(" %s", dbstatus.Caption(d.Group))
	cell := markup("<th>%s")
	list(w, "\n<table tabindex=\"0\">\n", dbstatus.Table(d.Group), func(row []string) {
		list(w, "<tr>", row, func(text string) { w.print(cell, text) }, "\n")
		cell = "<td>%s"
	}, "</table>")
	for _, line := range dbstatus.Comparisons(d.Group) {
		w.print("<small>%s</small>\n", line)
	}
	w.optional("Protection: %s", problem.ProtectionWords(d.InForce))
	w.print("</li>\n")
}

func (w *writer) services(t ServiceTable) {
	w.print("<table>\n<tr><th>%s", t.Group)
	for _, node := range t.Members {
		w.print("<th>%s", node)
	}
	for _, row := range t.Rows {
		w.print("\n<tr><td><b>%s</b>", row.Name)
		for _, cell := range row.Cells {
			w.print("<td>")
			w.sign(mark{cell.Class, cell.Sign})
			w.print("%s", cell.Text)
		}
	}
	w.print("\n</table>\n")
	list(w, "<ul>\n", t.Notes, func(note string) { w.print("<li>%s</li>\n", note) }, "</ul>\n")
}

func (w *writer) check(c check) {
	w.item(c.mark, c.Name)
	w.print(" %s <small>for %s", c.StateText(), c.Of())
	w.optional(": %s", c.Reason)
	w.print("</small></li>\n")
}

func (w *writer) virtualServer(s virtualServer) {
	w.print("<p>")
	w.sign(s.mark)
	w.print(" <b>%s</b> %s</p>\n", s.Name, s.Summary())
	list(w, "<table>\n<tr><th>real server<th>state<th>weight<th>connections\n", s.Servers, w.realServer, "</table>\n")
}

func (w *writer) realServer(r realServer) {
	w.print("<tr><td>")
	w.sign(r.mark)
	w.print(" %s<td>%s <small>%s</small><td>%s", r.Label(), r.State, r.Answers(), r.Weight)
	w.print("<td>%s <small>%s inactive</small>\n", r.ActiveConnections, r.InactiveConnections)
}

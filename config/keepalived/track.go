package keepalived

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// check is one of solevip's health checks, as text.
type check struct {
	kind   string // of keepalived's: script, file, process, interface
	name   string
	probe  string // such as tcp: {address: "127.0.0.1:80"}
	timing string // such as interval: 3s, timeout: 3s, rise: 3, fall: 2
	weight int
	turned bool // reverse
	failed bool // init_fail
}

// tracked is a line of track_script and the like: it is resolved when everything has been read.
type tracked struct {
	kind string // script, file, process, interface
	line statement
}

const noBFD = "BFD is not built in, so a session that is down moves nothing: let BIRD run it, and add the check bfd.sh (docs/keepalived.md, BFD)"

const checksKey = "groups.GROUP.checks"

// track notes what an instance tracks.
func track(kind string) func(*instance, statement) {
	return func(in *instance, s statement) {
		for _, l := range s.body {
			in.tracks = append(in.tracks, tracked{kind, l})
		}
	}
}

// resolve makes checks of what an instance, or a sync group, tracks.
func (in *instance) resolve() {
	for _, t := range in.tracks {
		if in.tracksAlready(t.kind, t.line.keyword()) {
			in.drop(t.line, "is tracked already, and the first line counts")
			continue
		}
		c, ok := in.check(t)
		if !ok {
			in.left = append(in.left, "track_"+t.kind+" "+strings.Join(t.line.words, " "))
			continue
		}
		in.checks = append(in.checks, c)
	}
	if d, delayed := in.router.delays[in.iface]; delayed && !in.untracked && !in.tracksAlready("interface", in.iface) {
		in.checks = append(in.checks, linkCheck(in.iface, d))
	}
	for _, a := range in.addresses {
		if d, delayed := in.router.delays[a.iface]; delayed && in.tracksForAddress(a.iface) && !in.tracksAlready("interface", a.iface) {
			in.checks = append(in.checks, linkCheck(a.iface, d))
		}
	}
	in.trackSource()
	in.reportRouteLinks()
}

// linkCheck looks at an interface.
func linkCheck(name string, d linkDelay) check {
	return check{kind: "interface", name: name, probe: fmt.Sprintf("interface: {name: %s}", quote(name)), timing: d.timing()}
}

// trackSource is track_src_ip, which needs no check: a node that lacks its source, on whatever interface, is never active.
// keepalived looks for it at its start only: later it compares the address with the beginning of a structure that holds
// it, in every release up to 2.4.3.
func (in *instance) trackSource() {
	switch {
	case in.sourceTracked.keyword() == "":
	case !in.source.IsValid():
		in.mapped(in.sourceTracked, "a node that has no address to send adverts from is never active")
	default:
		in.change(in.sourceTracked, "the node always gives the group up when the address is gone, which keepalived notices at its start only")
	}
}

func (in *instance) tracksAlready(kind, name string) bool {
	return slices.ContainsFunc(in.checks, func(c check) bool { return c.kind == kind && c.name == name })
}

func (in *instance) check(t tracked) (check, bool) {
	c := check{kind: t.kind, name: t.line.keyword(), timing: "interval: 1s, rise: 1, fall: 1"}
	ok := true
	if t.kind == "interface" {
		name := interfaceName(c.name)
		c = linkCheck(name, in.router.delays[name])
		ok = name != ""
	} else {
		def, known := in.router.tracked[t.kind+" "+c.name]
		if !known {
			in.drop(t.line, "nothing of this name is defined, so keepalived ignores it, too")
			return c, false
		}
		in.router.used[t.kind+" "+c.name] = true
		ok = in.define(&c, t.kind, def)
	}
	if len(t.line.words) > 1 && (t.line.word(0) != "weight" || t.line.word(1) == "") {
		in.drop(t.line, fmt.Sprintf("keepalived ignores the whole line: what follows the name must be weight and a number, not %q", t.line.word(0)))
		return c, false
	}
	if len(t.line.words) > 1 {
		c.weight = in.weightOf(t.line, t.line.word(1), c.weight)
		c.turned = t.line.word(2) == "reverse" || c.turned && t.line.word(2) != "noreverse"
	}
	if c.turned && !c.turn(t.kind) {
		in.drop(t.line, "a tcp check can't be reversed: use a script instead")
		return c, false
	}
	if !ok {
		in.drop(t.line, "see where it is defined: the group stays where it is whatever it would find")
		return c, false
	}
	in.mapped(t.line, checksKey)
	return c, true
}

// linkDelay is how long an interface is down, or up again, before that counts.
type linkDelay struct{ down, up time.Duration }

// linkDelays reads interface_up_down_delays: an interface, its down delay and its up delay a line, in seconds.
func (r *router) linkDelays(s statement) {
	for _, l := range s.body {
		name := interfaceName(l.keyword())
		down, ok := seconds(l.word(0))
		up := down
		if ok && l.word(1) != "" {
			up, ok = seconds(l.word(1))
		}
		const longest = 255 * time.Second // keepalived's
		if !ok || name == "" || down > longest || up > longest {
			const text = "is not an interface with one or two delays of up to 255 seconds"
			r.adviseSeconds(l, timer{most: longest}, Note{Fate: Dropped, Text: text})
			continue
		}
		r.delays[name] = linkDelay{down, up}
		r.note(l, Mapped, checksKey+"[].interface, with interval, rise and fall where it is tracked")
	}
}

// timing asks often enough; a delay is so many answers more than the first.
func (d linkDelay) timing() string {
	interval := 200 * time.Millisecond
	if max(d.down, d.up) > 100*time.Second { // rise and fall have a limit
		interval = time.Second
	}
	answers := func(d time.Duration) int { return 1 + int(d/interval) }
	return fmt.Sprintf("interval: %v, rise: %d, fall: %d", interval, answers(d.up), answers(d.down))
}

const mostWeight = 253

// weightOf is a weight, or the one before where it is none. keepalived takes 254 for some kinds, which comes to the same but for an owner.
func (in *instance) weightOf(s statement, text string, before int) int {
	n, err := strconv.Atoi(text)
	if err != nil || n < -254 || n > 254 {
		in.drop(s, fmt.Sprintf("%q is not a weight; it is %d", text, before))
		return before
	}
	return min(max(n, -mostWeight), mostWeight)
}

// defined is a vrrp_script, track_file or vrrp_track_process, which begins with keepalived's defaults.
type defined struct {
	interval, timeout time.Duration
	rise, fall        int
	user              string
	process           process
}

// define reads a vrrp_script, track_file or vrrp_track_process.
func (in *instance) define(c *check, kind string, def statement) bool {
	r := in.router
	d := defined{interval: time.Second, rise: 1, fall: 1, user: r.defaults.user, process: process{least: 1}}
	if kind == "file" { // of the others it is 0: all or nothing
		c.weight = 1
	}
	usable := true
	var script statement // It is read last, because its user may follow it.
	for _, s := range def.body {
		if k := s.keyword(); (k == "script" || k == "file") && k != kind {
			r.note(s, Dropped, "belongs in another kind of block, and keepalived ignores it here")
			continue
		}
		switch k := s.keyword(); k {
		case "script":
			script = s
		case "file":
			c.probe = fmt.Sprintf("file: {path: %q, format: keepalived}", clean(s.word(0)))
			usable = strings.HasPrefix(s.word(0), "/")
		case "interval", "timeout":
			var derived []string
			if !slices.ContainsFunc(def.body, func(o statement) bool { return o.keyword() == "timeout" }) {
				derived = []string{"timeout"}
			}
			t, ok := r.seconds(s, "", derived...)
			t = cmp.Or(t, time.Second) // keepalived takes 0 for 1
			if t = min(max(t.Round(time.Millisecond), 100*time.Millisecond), time.Hour); !ok {
				continue
			} else if k == "interval" {
				d.interval = t
			} else {
				d.timeout = t
			}
		case "rise", "fall":
			n, err := strconv.Atoi(s.word(0))
			if n = min(max(n, 1), 1000); err != nil {
				r.note(s, Dropped, fmt.Sprintf("%q is not a number", s.word(0)))
			}
			*map[string]*int{"rise": &d.rise, "fall": &d.fall}[k] = n
		case "weight":
			c.weight = in.weightOf(s, s.word(0), c.weight)
			c.turned = s.word(1) == "reverse"
		case "user":
			d.user = r.user(s, checksKey+"[].script.user")
		case "init_fail":
			c.failed = true
			r.note(s, Mapped, checksKey+"[].initial")
		case "init_file":
			r.note(s, Dropped, "the file isn't created; a missing file counts as 0")
		default:
			if kind != "process" || !d.process.read(r, s) {
				r.note(s, Unknown, unknownText)
			}
		}
	}
	if d.timeout == 0 {
		d.timeout = d.interval
	}
	c.timing = fmt.Sprintf("interval: %v, timeout: %v, rise: %d, fall: %d", d.interval, d.timeout, d.rise, d.fall)
	if kind == "process" {
		c.probe, usable = d.process.probe()
		c.timing = d.process.timing()
		c.turned = c.turned != d.process.none
	}
	if script.keyword() != "" {
		c.probe, usable = r.script(script, d.user)
	}
	return usable && c.probe != ""
}

var connects = regexp.MustCompile(`^<\s*/dev/tcp/([^/\s]+)/([0-9]+)$`)

// script makes a probe of a script's command line. Only one that begins with < goes to a shell, as with keepalived.
func (r *router) script(s statement, user string) (string, bool) {
	var more pairs
	if user != "" {
		more.add("user", strconv.Quote(user))
	}
	c := commandOf(s)
	if strings.HasPrefix(c.said(), "<") {
		return r.opens(s, c, more)
	}
	path, args, why := c.program()
	if why != "" {
		r.note(s, Dropped, why)
		r.reportCommand(s, "", "", nil)
		return "", false
	}
	doubtful := r.reportCommand(s, "", checksKey+"[].script", more)
	if !r.adviseProcess(s) && !doubtful {
		r.note(s, Mapped, checksKey+"[].script")
	}
	return fmt.Sprint("script: ", append(programKeys(path, args), more...)), true
}

// opens is keepalived's one use of a shell: < and a file, which must be there to be read; or a port, where the shell is bash.
func (r *router) opens(s statement, c command, more pairs) (string, bool) {
	if m := connects.FindStringSubmatch(c.said()); m != nil {
		host := m[1]
		if host == "localhost" {
			host = "127.0.0.1"
		}
		a, err := netip.ParseAddr(host)
		if n, err1 := strconv.ParseUint(m[2], 10, 16); err == nil && err1 == nil && n > 0 && a.Zone() == "" {
			r.note(s, Changed, "the script only connects to a port, so it becomes a tcp check")
			return fmt.Sprintf("tcp: {address: %q}", netip.AddrPortFrom(a, uint16(n))), true
		}
	}
	if clean(c.said()) != c.said() {
		r.note(s, Dropped, "the command has a control character, which solevip's configuration can't hold")
		return "", false
	}
	if !r.reportCommand(s, "", checksKey+"[].script", more) {
		r.note(s, Mapped, checksKey+"[].script")
	}
	return fmt.Sprint("script: ", append(pairs{fmt.Sprintf("path: /bin/sh, args: [-c, %q]", c.said())}, more...)), true
}

// programKeys are a program's path and arguments in solevip's file.
func programKeys(path string, args []string) pairs {
	p := pairs{"path: " + strconv.Quote(path)}
	p.add("args", listYAML(each(args, strconv.Quote)))
	return p
}

// placed is a check with the nodes that have it.
type placed struct {
	check
	nodes []string
}

// checks are those of a group: what each node tracks, by any of the instances or as the sync group. What nodes track alike is one check.
func (c *cluster) checks(g *group) []placed {
	var out []placed
	for _, node := range g.virtual[0].nodes {
		var mine []check
		for _, v := range g.virtual {
			in := v.at[node]
			for _, k := range append(slices.Clone(in.checks), g.own[node]...) {
				carries := func(v *virtual) bool { return v.at[node].tracksForAddress(k.name) }
				if k.kind == "interface" && k.weight != 0 && slices.ContainsFunc(g.virtual, carries) {
					k.weight, k.turned = 0, false
					if !slices.Contains(mine, k) {
						c.log.add(in.at, Changed, k.name, in.label()+"keepalived ignores the weight of an interface that carries an address without no_track; its loss is a fault")
					}
				}
				switch {
				case slices.ContainsFunc(mine, func(o check) bool { return o.kind == k.kind && o.name == k.name }):
				case len(g.virtual) > 1 && k.weight != 0 && !slices.Contains(g.own[node], k) && !g.sync[node].weighted:
					c.log.add(in.at, Dropped, k.name, in.label()+"keepalived ignores weights of a sync group's members")
				default:
					mine = append(mine, k)
				}
			}
		}
		for _, k := range mine {
			i := slices.IndexFunc(out, func(o placed) bool { return o.check == k })
			switch {
			case i >= 0:
				out[i].nodes = append(out[i].nodes, node)
			case len(out) >= maxChecks:
				c.log.add(g.virtual[0].at[node].at, Dropped, k.name, fmt.Sprintf("%s: a group has at most %d checks", g.name, maxChecks))
				g.left = append(g.left, node+" tracks "+k.name+", "+k.probe)
			default:
				out = append(out, placed{k, []string{node}})
			}
		}
	}
	return out
}

const maxChecks = 64

// called is the name of a check in solevip's file, which has one list for all kinds.
func (g *group) called(k placed) string {
	if k.kind == "interface" {
		return "interface " + k.name
	}
	for _, o := range g.checks {
		if o.kind != k.kind && o.name == k.name && o.kind != "interface" && k.kind != "script" {
			return k.kind + " " + k.name
		}
	}
	return k.name
}

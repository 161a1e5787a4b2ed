package keepalived

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/mail"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	notifyKey  = "notify[].keepalived"
	noDeleted  = "a virtual router that is removed from the configuration stops when the daemon restarts; notify_stop runs then"
	noForeign  = "the addresses are announced again, and an alarm is raised. To run a script for alarms, add an entry with script and events: [alarm] under notify"
	noPriority = "changes of a priority are in the log and the status only"
	noReload2  = "the daemon reports every state when it starts"

	readerRestarts = "notify[].fifo.reader: when it ends, what it left running is killed and it is started again, so it must read in the foreground"
)

// program is a script of notify_*.
type program struct {
	path string
	args []string
	user string // "": the daemon's
}

func (p program) same(o program) bool {
	return p.path == o.path && p.user == o.user && slices.Equal(p.args, o.args)
}

// readNotify reads notify_master and the like: SCRIPT [USER [GROUP]], of which SCRIPT may have arguments, in quotes.
func (in *instance) readNotify(s statement) {
	of := strings.TrimPrefix(s.keyword(), "notify_")
	if _, twice := in.scripts[of]; twice {
		in.drop(s, "there is one already, and the first counts")
		return
	}
	c := commandOf(s)
	path, args, why := c.program()
	if why == "" && strings.HasPrefix(path, "<") {
		why = "names no program"
	}
	if why != "" {
		in.remember(s, why)
		in.router.reportCommand(s, in.label(), "", nil)
		return
	}
	p := program{path: path, args: args, user: in.router.defaults.user}
	if len(c.user) > 0 {
		p.user = in.router.user(statement{words: append([]string{s.keyword()}, c.user...), at: s.at}, notifyKey+".user")
	}
	if in.scripts == nil {
		in.scripts = map[string]program{}
	}
	in.scripts[of] = p
	if !in.router.reportCommand(s, in.label(), notifyKey+"."+of, nil) {
		in.mapped(s, notifyKey)
	}
}

// readAlert reads smtp_alert.
func (in *instance) readAlert(s statement) {
	on := truth(s.word(0))
	in.alert, in.router.letters.at = &on, s.at
	in.mapped(s, "notify[].mail")
}

// letters is keepalived's mail.
type letters struct {
	server, from, helo string
	to                 []string
	timeout            time.Duration
	alert, vrrp        *bool // smtp_alert, smtp_alert_vrrp
	noFaults           bool
	at                 Place // of what was read last
}

func (r *router) mail(s statement) {
	key := "notify[].mail"
	r.letters.at = s.at
	switch k, on := s.keyword(), truth(s.word(0)); k {
	case "smtp_alert":
		r.letters.alert = &on
	case "smtp_alert_vrrp":
		r.letters.vrrp = &on
	case "no_email_faults":
		r.letters.noFaults, key = true, "notify[].roles"
	case "smtp_helo_name":
		r.letters.helo, key = clean(s.word(0)), key+".helo"
	case "smtp_connect_timeout":
		d, ok := r.seconds(s, "")
		if !ok {
			return
		}
		r.letters.timeout, key = min(max(d.Round(time.Millisecond), 100*time.Millisecond), 5*time.Minute), key+".timeout"
	case "smtp_server":
		port := "25"
		if s.word(1) != "" {
			port = s.word(1)
		}
		server := net.JoinHostPort(s.word(0), port)
		host, _, err := net.SplitHostPort(server)
		if n, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || n == 0 || host == "" || clean(host) != host {
			r.note(s, Dropped, "this is not a server with a port")
			return
		}
		r.letters.server, key = server, key+".server"
	case "notification_email_from":
		if !r.mailbox(s, s.word(0)) {
			return
		}
		r.letters.from, key = s.word(0), key+".from"
	case "notification_email":
		for _, line := range s.body {
			for _, to := range line.words {
				if r.mailbox(line, to) && len(r.letters.to) < maxRecipients && !slices.Contains(r.letters.to, to) {
					r.letters.to = append(r.letters.to, to)
				}
			}
		}
		key += ".to"
	}
	r.note(s, Mapped, key)
}

const maxRecipients = 16

// mailbox reports whether a text is an address, and says so if not. A name without a domain is the machine's own.
func (r *router) mailbox(s statement, text string) bool {
	if _, err := mail.ParseAddress(text); err != nil || clean(text) != text || strings.ContainsAny(text, "{}") {
		r.note(s, Dropped, fmt.Sprintf("%q is not an address with a domain", clean(text)))
		return false
	}
	return true
}

// fifo is notify_fifo or vrrp_notify_fifo, with its script.
type fifo struct {
	path, user string
	reader     program
	at         Place
}

// fifo reads notify_fifo and vrrp_notify_fifo.
func (r *router) fifo(s statement) {
	path := s.word(0)
	if !strings.HasPrefix(path, "/") || clean(path) != path {
		r.note(s, Dropped, "only an absolute path can be carried over")
		return
	}
	f := r.fifoOf(s.keyword())
	if f.path != "" {
		r.note(s, Dropped, "there is one already, and the first counts")
		return
	}
	f.path, f.user, f.at = path, r.defaults.user, s.at
	if len(s.words) > 2 {
		f.user = r.user(statement{words: append([]string{s.keyword()}, s.words[2:]...), at: s.at}, "notify[].fifo.user")
	}
	r.note(s, Mapped, "notify[].fifo")
}

// fifoReader reads notify_fifo_script and vrrp_notify_fifo_script.
func (r *router) fifoReader(s statement) {
	c := commandOf(s)
	path, args, why := c.program()
	if why != "" {
		r.note(s, Dropped, why)
		return
	}
	f := r.fifoOf(strings.TrimSuffix(s.keyword(), "_script"))
	f.reader = program{path: path, args: args, user: r.defaults.user}
	if len(c.user) > 0 {
		f.reader.user = r.user(statement{words: append([]string{s.keyword()}, c.user...), at: s.at}, "notify[].fifo.user")
	}
	r.note(s, Changed, readerRestarts)
	r.reportCommand(s, "", "notify[].fifo.reader", nil)
}

func (r *router) fifoOf(keyword string) *fifo {
	if r.fifos == nil {
		r.fifos = map[string]*fifo{}
	}
	if r.fifos[keyword] == nil {
		r.fifos[keyword] = &fifo{}
	}
	return r.fifos[keyword]
}

// pipes are the FIFOs as entries of solevip's file. Two keywords may name one pipe.
func (r *router) pipes() (out []string) {
	var paths []string
	readFirst := func(a, b *fifo) int {
		return cmp.Or(strings.Compare(b.reader.path, a.reader.path), strings.Compare(a.path, b.path))
	}
	for _, f := range slices.SortedFunc(maps.Values(r.fifos), readFirst) {
		if f.path == "" || slices.Contains(paths, f.path) {
			continue
		}
		paths = append(paths, f.path)
		keys := fmt.Sprintf("path: %q, format: keepalived", f.path)
		user := f.user
		if f.reader.path != "" {
			keys += fmt.Sprintf(", reader: %v", programKeys(f.reader.path, f.reader.args))
			user = f.reader.user
		}
		if user != "" {
			keys += fmt.Sprintf(", user: %q", user)
		}
		out = append(out, "fifo: {"+keys+"}")
	}
	return out
}

// told is one entry of notify for keepalived's scripts.
type told struct {
	as       string // instance, group
	name     string // "": that of the group
	groups   []string
	nodes    []string
	user     string
	programs map[string]program
}

// like reports whether two entries say the same, of whatever groups and by whatever nodes.
func (t told) like(o told) bool {
	return t.as == o.as && t.name == o.name && t.user == o.user && maps.EqualFunc(t.programs, o.programs, program.same)
}

// notified makes entries of a group's scripts: those of its instances, and its own as a sync group. What all nodes do is one entry.
func (c *cluster) notified(g *group) {
	var mine []told
	add := func(as, name, node string, scripts map[string]program) {
		for _, t := range tell(as, name, scripts) {
			t.groups = []string{g.name}
			i := slices.IndexFunc(mine, t.like)
			if i < 0 {
				i, mine = len(mine), append(mine, t)
			}
			mine[i].nodes = append(mine[i].nodes, node)
		}
	}
	for _, v := range g.virtual {
		for _, node := range v.nodes {
			in := v.at[node]
			name := in.name
			if len(g.virtual) == 1 && name == g.name {
				name = ""
			}
			add("instance", name, node, in.scripts)
		}
	}
	if g.sync != nil {
		name := g.syncName
		if name == g.name {
			name = ""
		}
		for _, node := range g.virtual[0].nodes {
			add("group", name, node, g.sync[node].scripts)
		}
	}
	for _, t := range mine {
		if len(t.nodes) == len(g.virtual[0].nodes) {
			t.nodes = nil
		}
		i := slices.IndexFunc(c.told, func(o told) bool { return t.name == "" && t.like(o) && slices.Equal(t.nodes, o.nodes) })
		if i >= 0 {
			c.told[i].groups = append(c.told[i].groups, g.name)
			continue
		}
		c.told = append(c.told, t)
	}
}

// tell makes an entry for each user as whom scripts run.
func tell(as, name string, scripts map[string]program) (out []told) {
	if name = clean(name); strings.ContainsAny(name, `"\`) {
		name = ""
	}
	users := map[string]map[string]program{}
	for k, p := range scripts {
		if users[p.user] == nil {
			users[p.user] = map[string]program{}
		}
		users[p.user][k] = p
	}
	for _, user := range slices.Sorted(maps.Keys(users)) {
		out = append(out, told{as: as, name: name, user: user, programs: users[user]})
	}
	return out
}

// alerted names the groups of which a router writes mail.
func (c *cluster) alerted(r *router) (groups []string) {
	deflt := r.letters.vrrp
	if deflt == nil {
		deflt = r.letters.alert
	}
	on := func(in *instance) bool {
		own := deflt
		if in.alert != nil {
			own = in.alert
		}
		return own != nil && *own
	}
	for _, g := range c.groups {
		if !slices.Contains(g.virtual[0].nodes, r.name) {
			continue
		}
		yes := g.sync != nil && on(g.sync[r.name])
		for _, v := range g.virtual {
			yes = yes || on(v.at[r.name])
		}
		if yes {
			groups = append(groups, g.name)
		}
	}
	return groups
}

// shared is an entry of notify, with the nodes that have it.
type shared struct {
	lines string
	nodes []string
}

// sharedEntries are the FIFOs and the mail of all routers: what several do is one entry. A node without a file does as the first router.
func (c *cluster) sharedEntries() (out []shared) {
	add := func(node, lines string) {
		i := slices.IndexFunc(out, func(s shared) bool { return s.lines == lines })
		if i < 0 {
			i, out = len(out), append(out, shared{lines: lines})
		}
		out[i].nodes = append(out[i].nodes, node)
	}
	for i, r := range c.routers {
		names := []string{r.name}
		if i == 0 {
			names = append(names, c.peers...)
		}
		for _, name := range names {
			for _, f := range r.pipes() {
				add(name, f)
			}
			groups := c.alerted(r)
			if len(groups) == 0 || len(r.letters.to) == 0 {
				continue
			}
			mail := fmt.Sprintf("mail: {%s}\n    groups: [%s]\n    events: [role]", r.letters.keys(), strings.Join(each(groups, quote), ", "))
			if r.letters.noFaults {
				mail += "\n    roles: [holder, backup, stopped]"
			}
			add(name, mail)
		}
	}
	return out
}

// writeNotify writes who is told.
func (c *cluster) writeNotify(p func(string, ...any)) {
	entries := c.sharedEntries()
	if len(c.told)+len(entries) == 0 {
		return
	}
	p("notify:")
	nodes := func(list []string) {
		if len(list) > 0 && len(list) < len(c.nodes) {
			p("    nodes: [%s]", strings.Join(each(list, quote), ", "))
		}
	}
	for _, t := range c.told {
		var keys []string
		for _, k := range []string{"master", "backup", "fault", "stop", "notify"} {
			if s, ok := t.programs[k]; ok {
				keys = append(keys, fmt.Sprintf("%s: %v", k, programKeys(s.path, s.args)))
			}
		}
		keys = append(keys, "as: "+t.as)
		if t.name != "" {
			keys = append(keys, "name: "+quote(t.name))
		}
		if t.user != "" {
			keys = append(keys, fmt.Sprintf("user: %q", t.user))
		}
		keys = append(keys, "timeout: 0s") // keepalived sets no limit
		p("  - keepalived: {%s}", strings.Join(keys, ", "))
		p("    groups: [%s]", strings.Join(each(t.groups, quote), ", "))
		nodes(t.nodes)
	}
	for _, e := range entries {
		p("  - %s", e.lines)
		nodes(e.nodes)
	}
}

// keys are the mail as keepalived sends it, without TLS or a password.
func (l letters) keys() string {
	if l.server == "" {
		l.server = "127.0.0.1:25"
	}
	if l.from == "" {
		l.from = "keepalived@{node}"
	}
	keys := []string{fmt.Sprintf("server: %q", l.server), "tls: none", fmt.Sprintf("from: %q", l.from), "to: [" + strings.Join(each(l.to, strconv.Quote), ", ") + "]"}
	if l.helo != "" {
		keys = append(keys, fmt.Sprintf("helo: %q", l.helo))
	}
	if l.timeout != 0 {
		keys = append(keys, fmt.Sprintf("timeout: %v", l.timeout))
	}
	return strings.Join(keys, ", ")
}

// compareNotify tells of mail that nobody gets.
func (c *cluster) compareNotify() {
	for _, r := range c.routers {
		switch groups := c.alerted(r); {
		case len(groups) > 0 && len(r.letters.to) == 0:
			c.log.add(r.letters.at, Dropped, "smtp_alert", "there is no notification_email that could be carried over")
		case len(groups) == 0 && len(r.letters.to) > 0:
			c.log.add(r.letters.at, Dropped, "notification_email", "without smtp_alert keepalived writes no mail about virtual routers, and none is written")
		}
		for _, f := range r.fifos {
			if f.path == "" {
				c.log.add(Place{File: r.source.Path}, Dropped, "notify_fifo_script", "there is no FIFO that it could read")
			}
		}
	}
}

// nameOf is what keepalived calls a group's instance, where something tells it and it isn't the name that solevip takes by itself; else "".
func (c *cluster) nameOf(g *group, v *virtual) string {
	name := v.first().name
	twice := slices.ContainsFunc(g.virtual, func(o *virtual) bool { return o != v && o.first().name == name })
	fifos := slices.ContainsFunc(c.routers, func(r *router) bool { return len(r.fifos) > 0 })
	if !fifos && len(c.told) == 0 || !instanceName.MatchString(name) || twice || len(g.virtual) == 1 && name == g.name {
		return ""
	}
	return name
}

package config

import (
	"fmt"
	"maps"
	"net"
	"net/mail"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	maxNotify     = 5000
	maxRecipients = 16
)

// checkNotify looks at who is told.
func (d *document) checkNotify(c *Config) {
	if len(c.Notify) > maxNotify {
		d.wrong("notify", fmt.Sprintf("%d entries are more than %d", len(c.Notify), maxNotify), "let one webhook, or one reader of a FIFO, tell the others")
	}
	for i := range c.Notify {
		n, p := &c.Notify[i], fmt.Sprintf("notify[%d]", i)
		kind := n.Kind()
		if kind == "" {
			if !d.anyWrong(p) {
				d.wrong(p, "has not exactly one kind", "write one of script, keepalived, fifo, mail, webhook")
			}
			continue
		}
		d.checkFilters(c, n, p)
		switch {
		case n.Script != nil:
			d.absolute(p+".script.path", n.Script.Path)
			d.checkUser(p+".script.user", n.Script.User)
		case n.Keepalived != nil:
			d.checkKeepalived(c, n, p)
		case n.FIFO != nil:
			d.checkFIFO(c, i, p)
		case n.Mail != nil:
			d.checkMail(n.Mail, p+".mail")
		default:
			d.checkNotifyHook(n.Webhook, p+".webhook")
		}
	}
}

func (d *document) checkFilters(c *Config, n *Notify, p string) {
	for i, name := range n.Groups {
		at := fmt.Sprintf("%s.groups[%d]", p, i)
		if _, ok := c.Group(name); ok || name == "" {
			continue
		}
		hint := "write the name of a group"
		if near, ok := nearest(name, c.groupNames()); ok {
			hint = "did you mean " + near + "?"
		}
		d.wrong(at, fmt.Sprintf("there is no group %q", name), hint)
	}
	d.checkNodes(c, n.Nodes, p+".nodes")
	if len(n.Roles) > 0 && len(n.Events) > 0 && !slices.Contains(n.Events, "role") {
		d.wrong(p+".roles", "events has no role", "add role to events, or remove roles")
	}
	for key, list := range map[string][]string{"groups": n.Groups, "events": n.Events, "roles": n.Roles} {
		if at := p + "." + key; d.mentions(at) && len(list) == 0 && !d.anyWrong(at) {
			d.wrong(at, "is empty", "list what is to be told, or remove the key: then everything is")
		}
	}
}

func (c Config) groupNames() []string {
	var names []string
	for _, g := range c.Groups {
		names = append(names, g.Name)
	}
	return names
}

func (d *document) checkKeepalived(c *Config, n *Notify, p string) {
	k, at := n.Keepalived, p+".keepalived"
	programs := k.Programs()
	for _, key := range slices.Sorted(maps.Keys(programs)) {
		d.absolute(at+"."+key+".path", programs[key].Path)
	}
	if len(programs) == 0 && !d.anyWrong(at) {
		d.wrong(at, "names no script", "write one of master, backup, fault, stop, notify")
	}
	d.checkUser(at+".user", k.User)
	if d.mentions(p + ".events") {
		d.wrong(p+".events", "keepalived's scripts are for roles only", "remove it")
	}
	if k.Name != "" && len(n.Groups) != 1 && (len(c.Groups) > 1 || len(n.Groups) > 1) {
		d.wrong(at+".name", "would be said of several groups", "name the one group: groups: [...]")
	}
	if strings.ContainsAny(k.Name, "\"\\") {
		d.wrong(at+".name", "has a quote or a backslash", "choose another name")
	}
}

// checkFIFO makes sure that a pipe has one writer.
func (d *document) checkFIFO(c *Config, i int, p string) {
	n, at := c.Notify[i], p+".fifo.path"
	d.absolute(at, n.FIFO.Path)
	for j, other := range c.Notify[:i] {
		both := func(node Node) bool { return n.on(node.Name) && other.on(node.Name) }
		if other.FIFO != nil && other.FIFO.Path == n.FIFO.Path && n.FIFO.Path != "" && slices.ContainsFunc(c.Cluster.Nodes, both) {
			d.wrong(at, fmt.Sprintf("is the pipe of notify[%d], too", j), "give each its own: lines of two would mix")
			break
		}
	}
	d.absolute(p+".fifo.reader.path", n.FIFO.Reader.Path)
	d.checkUser(p+".fifo.user", n.FIFO.User)
	if n.FIFO.Format == "keepalived" && d.mentions(p+".events") && !slices.Contains(n.Events, "role") {
		d.wrong(p+".events", "keepalived has lines for roles only", "remove it, or write format: json")
	}
}

func (d *document) checkMail(m *NotifyMail, p string) {
	host, port, err := net.SplitHostPort(m.Server)
	if number, bad := strconv.ParseUint(port, 10, 16); m.Server != "" && (err != nil || host == "" || bad != nil || number == 0) {
		d.wrong(p+".server", fmt.Sprintf("%q is not a server with a port", m.Server), "write mail.example.net:587, or 465 with tls: implicit")
	}
	d.checkMailbox(p+".from", strings.ReplaceAll(m.From, "{node}", "node"))
	d.placeholders(p+".from", m.From, "{node}")
	for i, to := range m.To {
		d.checkMailbox(fmt.Sprintf("%s.to[%d]", p, i), to)
	}
	switch {
	case d.mentions(p+".to") && len(m.To) == 0 && !d.anyWrong(p+".to"):
		d.wrong(p+".to", "is empty", "write to: [ops@example.net]")
	case len(m.To) > maxRecipients:
		d.wrong(p+".to", fmt.Sprintf("%d recipients are more than %d", len(m.To), maxRecipients), "let the mail server have one address for them all")
	}
	d.absolute(p+".ca_file", m.CAFile)
	d.absolute(p+".password_file", m.PasswordFile)
	secret := m.PasswordFile != "" || m.PasswordEnv != ""
	switch {
	case m.PasswordFile != "" && m.PasswordEnv != "":
		d.wrong(p+".password_env", "there is a password_file, too", "keep one of them")
	case m.Username != "" && !secret && !d.anyWrong(p):
		d.wrong(p+".username", "there is no password", "write password_file: /etc/solevip/mail.pass")
	case m.Username == "" && secret && !d.anyWrong(p+".username"):
		d.wrong(p+".username", "is missing", "write whose password it is")
	case m.TLS == "none" && secret:
		d.wrong(p+".tls", "the password would be sent in the clear", "remove it, and mail is sent with STARTTLS; or send without a password")
	case m.TLS == "none" && !local(host):
		d.doubt(p+".tls", "mail to "+host+" can be read and changed on its way", "remove it where the server knows STARTTLS")
	}
	if m.TLS == "none" && (m.CAFile != "" || m.ServerName != "") {
		d.wrong(p+".tls", "there is a ca_file or a server_name, which are for TLS", "remove them, or tls")
	}
}

// local reports whether a host is this machine.
func local(host string) bool {
	a, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && a.IsLoopback()
}

func (d *document) checkMailbox(path, text string) {
	if text == "" {
		return
	}
	if _, err := mail.ParseAddress(text); err != nil {
		d.wrong(path, fmt.Sprintf("%q is not a mail address", text), "write ops@example.net, or Operators <ops@example.net>")
	}
}

func (d *document) checkNotifyHook(w *NotifyWebhook, p string) {
	u, err := url.Parse(w.URL)
	switch {
	case w.URL == "":
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		d.wrong(p+".url", "is not a URL with http or https", "write https://hooks.example.net/solevip")
	case u.User != nil:
		d.wrong(p+".url", "has credentials", "put the header Authorization into a headers_file")
	case u.Scheme == "http" && !local(u.Hostname()):
		d.doubt(p+".url", "what is posted to "+u.Host+" can be read and changed on its way", "write https://")
	}
	d.absolute(p+".headers_file", w.HeadersFile)
	d.absolute(p+".ca_file", w.CAFile)
}

// notify reads what is needed to tell. Each node tells of itself, an arbiter too, though it has no groups.
func (r reader) notify(n *Notify, p string) {
	if node, ok := r.config.Node(r.node); ok && !r.config.concerns(*n, node) {
		return
	}
	before := r.told()
	switch {
	case n.Script != nil:
		r.user(p+".script.user", n.Script.User)
		r.script(p+".script", n.Script.Path, nil, n.Script.User)
	case n.Keepalived != nil:
		r.user(p+".keepalived.user", n.Keepalived.User)
		programs := n.Keepalived.Programs()
		for _, key := range slices.Sorted(maps.Keys(programs)) {
			r.script(p+".keepalived."+key, programs[key].Path, programs[key].Args, n.Keepalived.User)
		}
	case n.FIFO != nil:
		r.user(p+".fifo.user", n.FIFO.User)
		r.script(p+".fifo.reader", n.FIFO.Reader.Path, n.FIFO.Reader.Args, n.FIFO.User)
	case n.Mail != nil:
		n.Mail.CA = r.present(p+".mail.ca_file", n.Mail.CAFile)
		if n.Mail.PasswordFile != "" || n.Mail.PasswordEnv != "" {
			n.Mail.Password = r.password(p+".mail", n.Mail.PasswordFile, n.Mail.PasswordEnv, 1024)
		}
	case n.Webhook != nil:
		n.Webhook.CA = r.present(p+".webhook.ca_file", n.Webhook.CAFile)
		n.Webhook.Headers = r.headers(p+".webhook.headers_file", n.Webhook.HeadersFile)
	}
	if programs := n.Script != nil || n.Keepalived != nil; r.o.CheckNotify != nil && r.fine(p, before) && (r.node != "" || !programs) {
		r.unfit(p+"."+n.Kind(), r.o.CheckNotify(*n))
	}
}

// on reports whether the entry is for a node.
func (n Notify) on(node string) bool { return len(n.Nodes) == 0 || slices.Contains(n.Nodes, node) }

// starts reports whether the entry runs, or feeds, a program when a group's role changes.
func (n Notify) starts(group string) bool {
	program := n.Keepalived != nil || (n.Script != nil || n.FIFO != nil) && (len(n.Events) == 0 || slices.Contains(n.Events, "role"))
	return program && (len(n.Groups) == 0 || slices.Contains(n.Groups, group))
}

// concerns reports whether a node has anything to tell.
func (c Config) concerns(n Notify, node Node) bool {
	if !n.on(node.Name) {
		return false
	}
	mine := func(name string) bool {
		g, ok := c.Group(name)
		return ok && g.MayHold(node.Name)
	}
	if len(n.Groups) > 0 {
		return slices.ContainsFunc(n.Groups, mine)
	}
	return n.Keepalived == nil || slices.ContainsFunc(c.groupNames(), mine)
}

// NotifiedBy lists who is told by a node, with what needs no more completing.
func (c Config) NotifiedBy(node string) []Notify {
	self, _ := c.Node(node)
	var out []Notify
	for _, n := range c.Notify {
		if c.concerns(n, self) {
			out = append(out, n)
		}
	}
	return out
}

// Notifiers names the nodes that have an entry, see [Config.NotifiedBy].
func (c Config) Notifiers(n Notify) []string {
	var out []string
	for _, node := range c.Cluster.Nodes {
		if c.concerns(n, node) {
			out = append(out, node.Name)
		}
	}
	return out
}

var instanceName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.:-]{0,31}$`)

// nameInstances completes the names of a group's instances, which only notifications use.
func (d *document) nameInstances(g *Group, path string) {
	taken := map[string]string{}
	for i := range g.Instances {
		in, at := &g.Instances[i], fmt.Sprintf("%s.instances[%d].name", path, i)
		switch {
		case in.Name == "" && len(g.Instances) == 1:
			in.Name = g.Name
		case in.Name == "":
			in.Name = fmt.Sprintf("%s-%d", g.Name, i+1)
		case !instanceName.MatchString(in.Name):
			d.wrong(at, fmt.Sprintf("%q is not a name", in.Name), "use letters, digits, dots, colons, hyphens and underscores, at most 32, and begin with a letter or digit")
		}
		if other, again := taken[in.Name]; again {
			d.wrong(at, fmt.Sprintf("%s is the name of %s, too", in.Name, other), "choose another one")
		}
		taken[in.Name] = fmt.Sprintf("%s.instances[%d]", path, i)
	}
}

package config

import (
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

const (
	maxChecks  = 64
	longestDSN = 4096 // bytes
)

const maxCheckName = 1024

// checkChecks looks at a group's health checks, and names those that have no name.
func (d *document) checkChecks(conf *Config, g *Group, path string) {
	if len(g.Checks) > maxChecks {
		d.wrong(path, fmt.Sprintf("%d checks are more than %d", len(g.Checks), maxChecks), "let a script look at several things")
	}
	for i := range g.Checks {
		c, p := &g.Checks[i], fmt.Sprintf("%s[%d]", path, i)
		d.checkCheck(g, c, p)
		d.checkFor(conf, g, c, p)
		for j, other := range g.Checks[:i] {
			together := func(node string) bool { return c.On(node) && other.On(node) }
			if c.Name != "" && other.Name == c.Name && slices.ContainsFunc(g.Members, together) {
				d.wrong(p, fmt.Sprintf("is called %s, as %s[%d] is", c.Name, path, j), "give it a name of its own: name: ...")
				break
			}
		}
	}
}

// checkFor looks at whom a check is for.
func (d *document) checkFor(conf *Config, g *Group, c *Check, p string) {
	d.checkNodes(conf, c.Nodes, p+".nodes")
	for i, n := range c.Nodes {
		if at := fmt.Sprintf("%s.nodes[%d]", p, i); !g.MayHold(n) && !d.anyWrong(at) {
			d.wrong(at, n+" may not hold the group", "remove it, or make it a member")
		}
	}
	if c.HolderOnly && c.Initial != "unknown" {
		d.wrong(p+".initial", "with holder_only the check is good until answers say otherwise", "remove it")
	}
}

// checkNodes looks at a list of nodes.
func (d *document) checkNodes(c *Config, nodes []string, path string) {
	if d.mentions(path) && len(nodes) == 0 && !d.anyWrong(path) {
		d.wrong(path, "is empty", "list nodes, or remove the key")
	}
	for i, n := range nodes {
		if n != "" {
			d.knows(c, fmt.Sprintf("%s[%d]", path, i), n)
		}
	}
}

func (d *document) checkCheck(g *Group, c *Check, p string) {
	kind, at := c.Kind()
	if kind == "" {
		if !d.anyWrong(p) {
			d.wrong(p, "has not exactly one kind", "write one of script, tcp, http, tls, mysql, postgresql, interface, file, process, ping, arp")
		}
		return
	}
	if len(c.Name) > maxCheckName {
		d.wrong(p+".name", fmt.Sprintf("is longer than %d bytes", maxCheckName), "shorten it: it is shown in the status and in metrics")
	}
	if c.Name == "" {
		c.Name = strings.TrimSpace(kind + " " + at)
	}
	if c.Timeout == 0 && !d.mentions(p+".timeout") {
		c.Timeout = c.Interval
	}
	if c.Weight != 0 && g.Protection != ProtectVRRP && !d.anyWrong("groups."+g.Name+".protection") {
		d.wrong(p+".weight", fmt.Sprintf("a group with protection: %s isn't moved by priorities", g.Protection), "remove it: then a bad check is a fault, and the group is handed over")
	}
	if c.Weight != 0 && g.Protection == ProtectVRRP && !g.Preempt && !d.anyWrong("groups."+g.Name+".preempt") {
		d.doubt(p+".weight", "without preempt: true the group stays with its holder, however low its priority falls", "write preempt: true, or remove the weight: then a bad check is a fault, and the group is handed over")
	}
	turns := c.Script != nil || c.Interface != nil || c.Process != nil || c.Ping != nil || c.ARP != nil || c.File != nil && c.Weight == 0
	if c.Reverse && !turns {
		d.wrong(p+".reverse", "only script, interface, process, ping, arp, and file without a weight, are turned around", "remove it; of a file, write the opposite weight")
	}
	d.checkProbe(c, p+"."+kind)
}

// checkProbe looks at the keys of the kind.
func (d *document) checkProbe(c *Check, p string) {
	switch {
	case c.Script != nil:
		d.absolute(p+".path", c.Script.Path)
		d.checkUser(p+".user", c.Script.User)
	case c.TCP != nil:
		d.checkHostPort(p+".address", c.TCP.Address)
	case c.HTTP != nil:
		d.checkPage(p+".url", c.HTTP.URL)
		d.absolute(p+".ca_file", c.HTTP.CAFile)
		if _, err := regexp.Compile(c.HTTP.Body); err != nil {
			d.wrong(p+".body", "is not a regular expression", "see https://golang.org/s/re2syntax")
		}
	case c.TLS != nil:
		d.checkHostPort(p+".address", c.TLS.Address)
		d.absolute(p+".ca_file", c.TLS.CAFile)
	case c.MySQL != nil:
		d.checkDSN(p, c.MySQL, "mysql", "user:password@tcp(127.0.0.1:3306)/")
	case c.PostgreSQL != nil:
		d.checkDSN(p, c.PostgreSQL, "postgresql", "postgresql://user:password@127.0.0.1/postgres")
	case c.File != nil:
		d.absolute(p+".path", c.File.Path)
	case c.Interface != nil:
		d.checkLink(p+".name", c.Interface.Name)
	case c.Process != nil:
		d.checkProcess(c.Process, p)
	case c.Ping != nil:
		d.checkLink(p+".interface", c.Ping.Interface)
		if c.Ping.Address.IsLinkLocalUnicast() && c.Ping.Address.Is6() && c.Ping.Interface == "" {
			d.wrong(p+".interface", fmt.Sprintf("%v is on every link", c.Ping.Address), "name the interface")
		}
	case c.ARP != nil:
		d.checkLink(p+".interface", c.ARP.Interface)
		if c.ARP.Address.Is6() {
			d.wrong(p+".address", "IPv6 has no ARP", "write ping: {address: ...}")
		}
	}
}

func (d *document) checkLink(path, name string) {
	if len(name) > 15 || strings.ContainsAny(name, "/: ") {
		d.wrong(path, fmt.Sprintf("%q is not the name of an interface", name), "see ip link")
	}
}

func (d *document) checkProcess(c *ProcessCheck, p string) {
	switch {
	case d.anyWrong(p):
	case (c.Name == "") == (len(c.Command) == 0):
		d.wrong(p, "has not exactly one of name and command", "write name: nginx, or command: [/usr/sbin/nginx] for what the command line begins with")
	case c.Whole && len(c.Command) == 0:
		d.wrong(p+".whole", "is about a command", "remove it")
	case c.Most > 0 && c.Most < c.Least:
		d.wrong(p+".most", fmt.Sprintf("%d is fewer than the %d that there must be", c.Most, c.Least), "write a larger number")
	}
}

func (d *document) checkHostPort(path, text string) {
	if text == "" {
		return
	}
	if at, err := netip.ParseAddrPort(text); err != nil || at.Port() == 0 {
		d.wrong(path, fmt.Sprintf("%q is not an IP address with a port", text), `write "127.0.0.1:3306", or "[::1]:3306": a name needs DNS, which may be down when it matters`)
	}
}

func (d *document) checkPage(path, text string) {
	if text == "" {
		return
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		d.wrong(path, "is not a URL with http or https", "write a URL, such as http://127.0.0.1/health")
	case u.User != nil:
		d.wrong(path, "has credentials", "remove them: a page about the server's health needs none, or let a script ask for it")
	}
}

func (d *document) checkDSN(p string, m *MySQLCheck, kind, example string) {
	switch {
	case (m.DSNFile == "") == (m.DSNEnv == ""):
		if !d.anyWrong(p) {
			d.wrong(p, "has not exactly one of dsn_file and dsn_env", "write dsn_file: /etc/solevip/"+kind+".dsn, and into the file "+example)
		}
	default:
		d.absolute(p+".dsn_file", m.DSNFile)
	}
	if m.Expect != "" && m.Query == "" {
		d.wrong(p+".expect", "there is no query", "add query: SELECT ...")
	}
}

// withoutQuery is a URL without what may be a token.
func withoutQuery(s string) string {
	s, _, _ = strings.Cut(s, "?")
	return s
}

// checks reads the files that a group's checks need.
func (r reader) checks(g *Group, path string) {
	for i := range g.Checks {
		c, p, before := &g.Checks[i], fmt.Sprintf("%s[%d]", path, i), r.told()
		switch {
		case r.node != "" && !c.On(r.node):
			continue
		case c.Script != nil:
			r.user(p+".script.user", c.Script.User)
			r.script(p+".script", c.Script.Path, c.Script.Args, c.Script.User)
		case c.HTTP != nil:
			c.HTTP.CA = r.present(p+".http.ca_file", c.HTTP.CAFile)
		case c.TLS != nil:
			c.TLS.CA = r.present(p+".tls.ca_file", c.TLS.CAFile)
		case c.MySQL != nil:
			r.dsn(p+".mysql", c.MySQL)
		case c.PostgreSQL != nil:
			r.dsn(p+".postgresql", c.PostgreSQL)
		}
		if r.o.CheckProbe != nil && r.fine(p, before) && (r.node != "" || c.Script == nil) { // its user is the node's
			kind, _ := c.Kind()
			r.unfit(p+"."+kind, r.o.CheckProbe(g.Name, *c))
		}
	}
}

// dsn reads how a check logs in to a database server.
func (r reader) dsn(path string, c *MySQLCheck) {
	switch {
	case c.DSNFile != "":
		if b, ok := r.private(path+".dsn_file", c.DSNFile); ok {
			c.DSN = r.secret(path+".dsn_file", "the DSN", strings.TrimSpace(string(b)), longestDSN)
		}
	case c.DSNEnv != "":
		if v, ok := r.variable(path+".dsn_env", c.DSNEnv); ok {
			c.DSN = r.secret(path+".dsn_env", "the DSN", strings.TrimSpace(v), longestDSN)
		}
	}
}

package config

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	hexBytes    = regexp.MustCompile(`^([0-9a-fA-F]{2})*$`)
	hexPattern  = regexp.MustCompile(`^([0-9a-fA-FxX]{2})*$`)
	statusRange = regexp.MustCompile(`^([1-5][0-9]{2})(?:-([1-5][0-9]{2}))?$`)
	queryName   = regexp.MustCompile(`^(\.|[!-\-/-~]{1,63}(\.[!-\-/-~]{1,63})*\.?)$`)
)

// checkServerChecks looks at a list of checks, and gives each a name that is not among the shared.
func (d *document) checkServerChecks(v *VirtualServer, checks, shared []ServerCheck, path string) {
	for i := range checks {
		c, p := &checks[i], fmt.Sprintf("%s[%d]", path, i)
		kind := c.kind()
		if kind == "" {
			d.wrong(p, "needs exactly one kind", "write one of tcp, http, tls, smtp, dns, udp, ping, mysql, script, file")
			continue
		}
		taken := func() bool {
			return slices.ContainsFunc(slices.Concat(shared, checks[:i]), func(o ServerCheck) bool { return o.Name == c.Name })
		}
		if c.Name != "" && taken() {
			d.wrong(p+".name", "another check of the same server has this name", "choose another")
		}
		c.Name = cmp.Or(c.Name, kind)
		for n := 2; taken(); n++ {
			c.Name = fmt.Sprint(kind, " ", n)
		}
		c.Timeout = cmp.Or(c.Timeout, c.Interval)
		if c.HolderOnly && v.Group == "" {
			d.wrong(p+".holder_only", "a virtual server without a group has no holder", "remove it")
		}
		if c.HolderOnly && !d.mentions(p+".initial") { // or a backup's table would be empty
			c.Initial = "good"
		}
		for _, key := range []string{"source", "interface", "mark"} {
			if !c.needsPort() && d.mentions(join(p, key)) {
				d.wrong(join(p, key), "has no effect on a "+kind+" check", "remove it")
			}
		}
		d.checkLink(p+".interface", c.Interface)
		d.checkServerProbe(c, join(p, kind))
	}
}

func (d *document) checkServerProbe(c *ServerCheck, p string) {
	switch {
	case c.HTTP != nil:
		d.checkServerHTTP(c.HTTP, p)
	case c.UDP != nil:
		d.checkServerUDP(c.UDP, p)
	case c.DNS != nil && (len(c.DNS.Name) > 253 || !queryName.MatchString(c.DNS.Name)):
		d.wrong(p+".name", fmt.Sprintf("%q is not a domain name", c.DNS.Name), "write one such as example.net, in ASCII")
	case c.TLS != nil:
		d.absolute(p+".ca_file", c.TLS.CAFile)
	case c.MySQL != nil:
		d.checkProbe(&Check{MySQL: c.MySQL}, p)
	case c.Script != nil:
		d.absolute(p+".path", c.Script.Path)
		d.checkUser(p+".user", c.Script.User)
	case c.File != nil:
		d.absolute(p+".path", c.File.Path)
		if c.File.Reverse && c.File.Weight != 0 {
			d.wrong(p+".reverse", "is for a file without a weight", "remove it, and write the opposite weight")
		}
	}
}

func (d *document) checkServerHTTP(h *ServerHTTP, p string) {
	if _, err := url.ParseRequestURI(h.URI); err != nil || !strings.HasPrefix(h.URI, "/") {
		d.wrong(p+".uri", "is not the path of a page", "write one such as /health; the address is the real server's")
	}
	for i, text := range h.Status {
		m := statusRange.FindStringSubmatch(text)
		if m == nil || m[2] != "" && m[2] < m[1] {
			d.wrong(fmt.Sprintf("%s.status[%d]", p, i), fmt.Sprintf("%q is not a status or a range", text), "write status: [200, 300-399]")
			continue
		}
		first, _ := strconv.Atoi(m[1])
		last, _ := strconv.Atoi(cmp.Or(m[2], m[1]))
		for code := first; code <= last; code++ {
			h.Codes = append(h.Codes, code)
		}
	}
	for key, pattern := range map[string]string{"body": h.Body, "not_body": h.NotBody} {
		if _, err := regexp.Compile(pattern); err != nil {
			d.wrong(join(p, key), "is not a regular expression", "see https://golang.org/s/re2syntax")
		}
	}
	if h.MD5 != "" && (len(h.MD5) != 32 || !hexBytes.MatchString(h.MD5)) {
		d.wrong(p+".md5", "is not 32 hex digits", "get it with: curl -s URL | md5sum")
	}
	if !h.HTTPS && (h.Insecure || h.CAFile != "" || h.ServerName != "") {
		d.wrong(p, "server_name, insecure and ca_file are for HTTPS", "add https: true")
	}
	d.absolute(p+".ca_file", h.CAFile)
}

func (d *document) checkServerUDP(u *ServerUDP, p string) {
	u.Send, u.Expect = strings.ReplaceAll(u.Send, " ", ""), strings.ReplaceAll(u.Expect, " ", "")
	if !hexBytes.MatchString(u.Send) {
		d.wrong(p+".send", "is not pairs of hex digits", `write send: "70 69 6e 67"`)
	}
	if !hexPattern.MatchString(u.Expect) {
		d.wrong(p+".expect", "is not pairs of hex digits", `write expect: "70 xx 6e 67"; x stands for any digit`)
	}
	if u.MaxLength > 0 && u.MaxLength < max(u.MinLength, len(u.Expect)/2) {
		d.wrong(p+".max_length", "is less than min_length or expect need", "raise it")
	}
	judged := u.Expect != "" || u.MinLength+u.MaxLength > 0
	if judged && !u.Reply && d.mentions(p+".reply") {
		d.wrong(p+".reply", "expect and the lengths need a reply", "remove it")
	}
	u.Reply = u.Reply || judged
}

// virtualServers reads the files that this node's virtual servers need.
func (r reader) virtualServers() {
	for _, v := range r.config.virtualServers() {
		if r.node != "" && !slices.Contains(v.Nodes, r.node) {
			continue
		}
		r.server(v.path(), v.Checks, v.OnUp, v.OnDown)
		for i, s := range v.RealServers {
			r.server(fmt.Sprintf("%s.real_servers[%d]", v.path(), i), s.Checks, s.OnUp, s.OnDown)
		}
	}
}

func (r reader) server(path string, checks []ServerCheck, up, down *ScriptCheck) {
	if up != nil {
		r.runnable(path+".on_up", up.Path, up.Args, up.User)
	}
	if down != nil {
		r.runnable(path+".on_down", down.Path, down.Args, down.User)
	}
	for i, c := range checks {
		p, before := fmt.Sprintf("%s.checks[%d]", path, i), r.told()
		switch {
		case c.Script != nil:
			r.runnable(p+".script", c.Script.Path, c.Script.Args, c.Script.User)
			continue
		case c.HTTP != nil:
			c.HTTP.CA = r.present(p+".http.ca_file", c.HTTP.CAFile)
		case c.TLS != nil:
			c.TLS.CA = r.present(p+".tls.ca_file", c.TLS.CAFile)
		case c.MySQL != nil:
			r.dsn(p+".mysql", c.MySQL)
		}
		if r.o.CheckServerProbe != nil && r.fine(p, before) {
			r.unfit(join(p, c.kind()), r.o.CheckServerProbe(c))
		}
	}
}

func (r reader) runnable(p, file string, args []string, user string) {
	r.user(p+".user", user)
	r.script(p, file, args, user)
}

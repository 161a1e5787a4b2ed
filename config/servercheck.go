package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// ServerCheck is a health check of a real server; exactly one of its kinds is set. Unlike a [Check]
// it needs no address, so that one can serve for all real servers.
type ServerCheck struct {
	Name   string        `mapstructure:"name" computed:"the check's kind"`
	TCP    *struct{}     `mapstructure:"tcp" hint:"write tcp: {}"`
	HTTP   *ServerHTTP   `mapstructure:"http" short:"uri" hint:"write http: /health"`
	TLS    *ServerTLS    `mapstructure:"tls" hint:"write tls: {server_name: www.example.net}"`
	SMTP   *ServerSMTP   `mapstructure:"smtp" hint:"write smtp: {}"`
	DNS    *ServerDNS    `mapstructure:"dns" hint:"write dns: {name: example.net}"`
	UDP    *ServerUDP    `mapstructure:"udp" hint:"write udp: {}"`
	Ping   *struct{}     `mapstructure:"ping" hint:"write ping: {}"`
	MySQL  *MySQLCheck   `mapstructure:"mysql"`
	Script *ServerScript `mapstructure:"script" short:"path"`
	File   *ServerFile   `mapstructure:"file" short:"path"`

	Address    netip.Addr    `mapstructure:"address" computed:"the real server's"`
	Port       uint16        `mapstructure:"port" computed:"the real server's" range:"1-65535"`
	Source     netip.Addr    `mapstructure:"source"`
	Interface  string        `mapstructure:"interface"`
	Mark       uint32        `mapstructure:"mark" range:"1-4294967295"`
	HolderOnly bool          `mapstructure:"holder_only" default:"false"`
	Interval   time.Duration `mapstructure:"interval" default:"2s" range:"100ms-24h"`
	Retry      time.Duration `mapstructure:"retry_interval" computed:"interval" range:"100ms-24h"`
	Timeout    time.Duration `mapstructure:"timeout" computed:"interval" range:"10ms-24h"`
	Warmup     time.Duration `mapstructure:"warmup" default:"0s" range:"0s-24h"`
	Rise       int           `mapstructure:"rise" default:"2" range:"1-1000"`
	Fall       int           `mapstructure:"fall" default:"2" range:"1-1000"`
	Initial    string        `mapstructure:"initial" default:"bad" oneof:"good bad"`
}

func (c ServerCheck) kinds() checkKinds {
	return checkKinds{
		{"script", c.Script != nil, c.Script},
		{"tcp", c.TCP != nil, nil},
		{"http", c.HTTP != nil, c.HTTP},
		{"tls", c.TLS != nil, c.TLS},
		{"smtp", c.SMTP != nil, nil},
		{"dns", c.DNS != nil, c.DNS},
		{"udp", c.UDP != nil, c.UDP},
		{"ping", c.Ping != nil, nil},
		{"mysql", c.MySQL != nil, mySQLProbe(c.MySQL)},
		{"file", c.File != nil, c.File},
	}
}

func (c ServerCheck) needsPort() bool { return c.Ping == nil && c.Script == nil && c.File == nil }

// Target returns the address that the check probes for a real server of a virtual server.
func (c ServerCheck) Target(v *VirtualServer, r RealServer) netip.AddrPort {
	at := r.Address.AddrPort()
	port := cmp.Or(c.Port, at.Port())
	if port == 0 && len(v.Addresses) > 0 {
		port = v.Addresses[0].AddrPort().Port()
	}
	return netip.AddrPortFrom(cmp.Or(c.Address, at.Addr()), port)
}

// validateServerChecks validates a list of checks. It gives each a name that no other check in the
// list or in shared has.
func validateServerChecks(rep *report.Report, v *VirtualServer, checks, shared []ServerCheck, path string) {
	for i := range checks {
		c, p := &checks[i], fmt.Sprintf("%s[%d]", path, i)
		kind := c.kinds().only().key
		if kind == "" {
			rep.Error(p, "needs exactly one kind", "write one of tcp, http, tls, smtp, dns, udp, ping, mysql, script, file")
			continue
		}
		taken := func() bool {
			return slices.ContainsFunc(slices.Concat(shared, checks[:i]), func(o ServerCheck) bool { return o.Name == c.Name })
		}
		if c.Name != "" && taken() {
			rep.Error(p+".name", "another check of the same server has this name", "choose another")
		}
		c.Name = cmp.Or(c.Name, kind)
		for n := 2; taken(); n++ {
			c.Name = fmt.Sprint(kind, " ", n)
		}
		c.Timeout = cmp.Or(c.Timeout, c.Interval)
		if c.HolderOnly && v.Group == "" {
			rep.Error(p+".holder_only", "a virtual server without a group has no holder", "remove it")
		}
		if c.HolderOnly && !rep.Has(p+".initial") { // A backup's IPVS table must not be empty.
			c.Initial = "good"
		}
		for _, key := range []string{"source", "interface", "mark"} {
			if !c.needsPort() && rep.Has(report.Join(p, key)) {
				rep.Error(report.Join(p, key), "has no effect on a "+kind+" check", "remove it")
			}
		}
		validate.Interface(rep, p+".interface", c.Interface)
		c.kinds().validate(rep, p)
	}
}

func resolveServerChecks(rs *resolver, checks []ServerCheck, path string) {
	for i, c := range checks {
		var build func() error
		if rs.o.CheckServerProbe != nil && c.Script == nil {
			build = func() error { return rs.o.CheckServerProbe(c) }
		}
		c.kinds().resolve(rs, fmt.Sprintf("%s[%d]", path, i), build)
	}
}

var (
	hexBytes    = regexp.MustCompile(`^([0-9a-fA-F]{2})*$`)
	hexPattern  = regexp.MustCompile(`^([0-9a-fA-FxX]{2})*$`)
	statusRange = regexp.MustCompile(`^([1-5][0-9]{2})(?:-([1-5][0-9]{2}))?$`)
	queryName   = regexp.MustCompile(`^(\.|[!-\-/-~]{1,63}(\.[!-\-/-~]{1,63})*\.?)$`)
)

// ServerHTTP requests a page from a real server.
type ServerHTTP struct {
	URI          string   `mapstructure:"uri" default:"/"`
	Host         string   `mapstructure:"host" computed:"the address"`
	Status       []string `mapstructure:"status" computed:"200-399" plain:"true" hint:"write status: [200, 300-399]"`
	Codes        []int    `mapstructure:"-" json:"-"` // Status with its ranges written out
	Body         string   `mapstructure:"body"`
	NotBody      string   `mapstructure:"not_body"`
	MatchHeaders bool     `mapstructure:"match_headers" default:"false"`
	MD5          string   `mapstructure:"md5" plain:"true"`
	HTTPS        bool     `mapstructure:"https" default:"false"`
	ServerName   string   `mapstructure:"server_name" computed:"host"`
	Insecure     bool     `mapstructure:"insecure" default:"false"`
	CAFile       string   `mapstructure:"ca_file"`
	CA           []byte   `mapstructure:"-" json:"-"`
}

func (h *ServerHTTP) validate(rep *report.Report, p string) {
	if _, err := url.ParseRequestURI(h.URI); err != nil || !strings.HasPrefix(h.URI, "/") {
		rep.Error(p+".uri", "is not the path of a page", "write one such as /health; the address is the real server's")
	}
	for i, text := range h.Status {
		m := statusRange.FindStringSubmatch(text)
		if m == nil || m[2] != "" && m[2] < m[1] {
			rep.Error(fmt.Sprintf("%s.status[%d]", p, i), fmt.Sprintf("%q is not a status or a range", text), "write status: [200, 300-399]")
			continue
		}
		first, _ := strconv.Atoi(m[1])
		last, _ := strconv.Atoi(cmp.Or(m[2], m[1]))
		for code := first; code <= last; code++ {
			h.Codes = append(h.Codes, code)
		}
	}
	validate.Regexp(rep, p+".body", h.Body)
	validate.Regexp(rep, p+".not_body", h.NotBody)
	if h.MD5 != "" && (len(h.MD5) != 32 || !hexBytes.MatchString(h.MD5)) {
		rep.Error(p+".md5", "is not 32 hex digits", "get it with: curl -s URL | md5sum")
	}
	if !h.HTTPS && (h.Insecure || h.CAFile != "" || h.ServerName != "") {
		rep.Error(p, "server_name, insecure and ca_file are for HTTPS", "add https: true")
	}
	validate.AbsolutePath(rep, p+".ca_file", h.CAFile)
}

func (h *ServerHTTP) resolve(rs *resolver, path string) {
	h.CA = rs.files.Public(path+".ca_file", h.CAFile)
}

// ServerTLS verifies a real server's certificate.
type ServerTLS struct {
	ServerName string        `mapstructure:"server_name" computed:"the address"`
	ValidFor   time.Duration `mapstructure:"valid_for" default:"0s" range:"0s-87600h"`
	CAFile     string        `mapstructure:"ca_file"`
	CA         []byte        `mapstructure:"-" json:"-"`
}

func (c *ServerTLS) validate(rep *report.Report, path string) {
	validate.AbsolutePath(rep, path+".ca_file", c.CAFile)
}

func (c *ServerTLS) resolve(rs *resolver, path string) {
	c.CA = rs.files.Public(path+".ca_file", c.CAFile)
}

// ServerSMTP greets a mail server.
type ServerSMTP struct {
	Helo string `mapstructure:"helo" computed:"the node's name"`
}

// ServerDNS queries a name server.
type ServerDNS struct {
	Name string `mapstructure:"name" default:"."`
	Type string `mapstructure:"type" default:"SOA" oneof:"A AAAA CNAME DNSKEY MX NS PTR RRSIG SOA SRV TXT"`
}

func (c *ServerDNS) validate(rep *report.Report, path string) {
	if len(c.Name) > 253 || !queryName.MatchString(c.Name) {
		rep.Error(path+".name", fmt.Sprintf("%q is not a domain name", c.Name), "write one such as example.net, in ASCII")
	}
}

// ServerUDP sends a datagram. Send and Expect are hex digits.
type ServerUDP struct {
	Send      string `mapstructure:"send" plain:"true"`
	Reply     bool   `mapstructure:"reply" computed:"true if expect or a length is set"`
	Expect    string `mapstructure:"expect" plain:"true"`
	MinLength int    `mapstructure:"min_length" range:"1-65535"`
	MaxLength int    `mapstructure:"max_length" range:"1-65535"`
}

func (u *ServerUDP) validate(rep *report.Report, p string) {
	u.Send, u.Expect = strings.ReplaceAll(u.Send, " ", ""), strings.ReplaceAll(u.Expect, " ", "")
	if !hexBytes.MatchString(u.Send) {
		rep.Error(p+".send", "is not pairs of hex digits", `write send: "70 69 6e 67"`)
	}
	if !hexPattern.MatchString(u.Expect) {
		rep.Error(p+".expect", "is not pairs of hex digits", `write expect: "70 xx 6e 67"; x stands for any digit`)
	}
	if u.MaxLength > 0 && u.MaxLength < max(u.MinLength, len(u.Expect)/2) {
		rep.Error(p+".max_length", "is less than min_length or expect need", "raise it")
	}
	needsReply := u.Expect != "" || u.MinLength+u.MaxLength > 0
	if needsReply && !u.Reply && rep.Has(p+".reply") {
		rep.Error(p+".reply", "expect and the lengths need a reply", "remove it")
	}
	u.Reply = u.Reply || needsReply
}

// ServerScript runs a program.
type ServerScript struct {
	Path       string   `mapstructure:"path" file:"true" required:"true" hint:"write the program's absolute path"`
	Args       []string `mapstructure:"args" hint:"write args: [...]"`
	User       string   `mapstructure:"user" computed:"the daemon's user"`
	SetsWeight bool     `mapstructure:"sets_weight" default:"false"`
}

func (s *ServerScript) validate(rep *report.Report, path string) { s.script().validate(rep, path) }
func (s *ServerScript) resolve(rs *resolver, path string)        { s.script().resolve(rs, path) }

func (s *ServerScript) script() *ScriptCheck {
	return &ScriptCheck{Path: s.Path, Args: s.Args, User: s.User}
}

// ServerFile reads a number from a file.
type ServerFile struct {
	Path    string `mapstructure:"path" file:"true" required:"true" hint:"write the file's absolute path"`
	Weight  int    `mapstructure:"weight" default:"0" range:"-2147483647-2147483647"`
	Reverse bool   `mapstructure:"reverse" default:"false"`
}

func (c *ServerFile) validate(rep *report.Report, path string) {
	validate.AbsolutePath(rep, path+".path", c.Path)
	if c.Reverse && c.Weight != 0 {
		rep.Error(path+".reverse", "is for a file without a weight", "remove it, and write the opposite weight")
	}
}

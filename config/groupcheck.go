package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/schema"
	"github.com/solevip/solevip/config/internal/validate"
)

// Check is a health check of a group; exactly one of its kinds is set.
type Check struct {
	// Name is for people, in the log and the status.
	Name       string           `mapstructure:"name" computed:"the check's kind and target"`
	Script     *ScriptCheck     `mapstructure:"script"`
	TCP        *TCPCheck        `mapstructure:"tcp"`
	HTTP       *HTTPCheck       `mapstructure:"http"`
	TLS        *TLSCheck        `mapstructure:"tls"`
	MySQL      *MySQLCheck      `mapstructure:"mysql"`
	PostgreSQL *PostgreSQLCheck `mapstructure:"postgresql"`
	Interface  *InterfaceCheck  `mapstructure:"interface"`
	File       *FileCheck       `mapstructure:"file"`
	Process    *ProcessCheck    `mapstructure:"process"`
	Ping       *PingCheck       `mapstructure:"ping" short:"address"`
	ARP        *ARPCheck        `mapstructure:"arp"`
	// Nodes lists the nodes that run the check.
	Nodes []string `mapstructure:"nodes" computed:"every member" hint:"write nodes: [db1]"`
	// HolderOnly marks a check of a service that runs only on the group's holder.
	HolderOnly bool          `mapstructure:"holder_only" default:"false"`
	Interval   time.Duration `mapstructure:"interval" default:"1s" range:"100ms-1h"`
	// Timeout limits one probe. A probe that times out has failed.
	Timeout time.Duration `mapstructure:"timeout" computed:"interval" range:"10ms-1h"`
	// Rise and Fall are how many results in a row change the check's state.
	Rise int `mapstructure:"rise" default:"2" range:"1-1000"`
	Fall int `mapstructure:"fall" default:"2" range:"1-1000"`
	// Initial is the state until results change it. With unknown, the node waits for the first
	// result.
	Initial string `mapstructure:"initial" default:"unknown" oneof:"unknown good bad"`
	// Reverse inverts the results.
	Reverse bool `mapstructure:"reverse" default:"false"`
	// Weight 0 makes a bad check a fault. A positive weight is added to the priority while the
	// check is good, and a negative one while it is bad.
	Weight int `mapstructure:"weight" default:"0" range:"-253-253"`
	// Follows names the program that chooses the primary, for a script that passes only there.
	Follows string `mapstructure:"follows" json:",omitempty" hint:"write follows: Sentinel"`
}

func (c Check) kinds() checkKinds {
	return checkKinds{
		{"script", c.Script != nil, c.Script},
		{"tcp", c.TCP != nil, c.TCP},
		{"http", c.HTTP != nil, c.HTTP},
		{"tls", c.TLS != nil, c.TLS},
		{"mysql", c.MySQL != nil, mySQLProbe(c.MySQL)},
		{"postgresql", c.PostgreSQL != nil, postgreSQLProbe(c.PostgreSQL)},
		{"interface", c.Interface != nil, c.Interface},
		{"file", c.File != nil, c.File},
		{"process", c.Process != nil, c.Process},
		{"ping", c.Ping != nil, c.Ping},
		{"arp", c.ARP != nil, c.ARP},
	}
}

// Kind returns the key of the kind that is set, and the check's target in a few words. Both are
// empty if none or several are set.
func (c Check) Kind() (kind, at string) {
	k := c.kinds().only()
	switch p := k.probe.(type) {
	case *ScriptCheck:
		at = p.Path
	case *TCPCheck:
		at = p.Address
	case *HTTPCheck:
		at, _, _ = strings.Cut(p.URL, "?") // The query may hold a token.
	case *TLSCheck:
		at = p.Address
	case *InterfaceCheck:
		at = p.Name
	case *FileCheck:
		at = p.Path
	case *ProcessCheck:
		at = cmp.Or(p.Name, strings.Join(p.Command, " "))
	case *PingCheck:
		at = p.Address.String()
	case *ARPCheck:
		at = p.Address.String()
	}
	return k.key, at
}

// On reports whether a node runs the check.
func (c Check) On(node string) bool { return len(c.Nodes) == 0 || slices.Contains(c.Nodes, node) }

const (
	maxChecks    = 64
	maxCheckName = 1024 // bytes
)

// validateChecks validates a group's health checks, and names those that have no name.
func validateChecks(rep *report.Report, conf *Config, g *Group, path string) {
	if len(g.Checks) > maxChecks {
		rep.Error(path, fmt.Sprintf("%d checks are more than %d", len(g.Checks), maxChecks), "let a script check several things")
	}
	for i := range g.Checks {
		c, p := &g.Checks[i], fmt.Sprintf("%s[%d]", path, i)
		validateCheck(rep, g, c, p)
		validateCheckNodes(rep, conf, g, c, p)
		for j, other := range g.Checks[:i] {
			together := func(node string) bool { return c.On(node) && other.On(node) }
			if c.Name != "" && other.Name == c.Name && slices.ContainsFunc(g.Members, together) {
				rep.Error(p, fmt.Sprintf("is called %s, as %s[%d] is", c.Name, path, j), "give it a name of its own: name: ...")
				break
			}
		}
	}
}

func validateCheck(rep *report.Report, g *Group, c *Check, p string) {
	kind, at := c.Kind()
	if kind == "" {
		if !rep.HasError(p) {
			rep.Error(p, "needs exactly one kind", "write one of script, tcp, http, tls, mysql, postgresql, interface, file, process, ping, arp")
		}
		return
	}
	if len(c.Name) > maxCheckName {
		rep.Error(p+".name", fmt.Sprintf("is longer than %d bytes", maxCheckName), "shorten it: it is shown in the status and in metrics")
	}
	if c.Name == "" {
		c.Name = strings.TrimSpace(kind + " " + at)
	}
	if c.Timeout == 0 && !rep.Has(p+".timeout") {
		c.Timeout = c.Interval
	}
	if c.Weight != 0 && !g.Preempt && !rep.HasError("groups."+g.Name+".preempt") {
		rep.Warn(p+".weight", "without preempt: true the group stays with its holder, however low its priority falls", "write preempt: true, or remove the weight: then a failed check causes a failover")
	}
	reversible := c.Script != nil || c.Interface != nil || c.Process != nil || c.Ping != nil || c.ARP != nil || c.File != nil && c.Weight == 0
	if c.Reverse && !reversible {
		rep.Error(p+".reverse", "only script, interface, process, ping, arp, and file without a weight, can be reversed", "remove it; of a file, write the opposite weight")
	}
	validateFollows(rep, c, p)
	c.kinds().validate(rep, p)
}

var managerName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9 ._-]{0,31}$`)

// validateFollows validates a script that checks for the primary of another program.
func validateFollows(rep *report.Report, c *Check, p string) {
	s, plain := c.Script, !c.Reverse && !c.HolderOnly
	switch {
	case c.Follows == "" && plain && s != nil && strings.HasSuffix(s.Path, "/sentinel.sh") && len(s.Args) >= 2:
		rep.Warn(p, "without follows, a healthy Redis replica is reported as a fault", "install this release's sentinel.sh, and add follows: Sentinel to the check")
	case c.Follows == "":
	case s == nil:
		rep.Error(p+".follows", "is only for a script", "remove it: an http check recognises Patroni's replicas by itself")
	case !managerName.MatchString(c.Follows) || schema.IsBoolean(c.Follows):
		rep.Error(p+".follows", "is not the name of a program", "name the program that chooses the primary in up to 32 characters, such as follows: Sentinel")
	case !plain:
		rep.Error(p+".follows", "can't be combined with reverse or holder_only",
			"remove those: the check must run on every member, and pass only on the primary")
	}
}

// validateCheckNodes validates the keys that say where a check runs.
func validateCheckNodes(rep *report.Report, conf *Config, g *Group, c *Check, p string) {
	validateNodeList(rep, conf, c.Nodes, p+".nodes")
	for i, n := range c.Nodes {
		if at := fmt.Sprintf("%s.nodes[%d]", p, i); !g.MayHold(n) && !rep.HasError(at) {
			rep.Error(at, n+" may not hold the group", "remove it, or make it a member")
		}
	}
	if c.HolderOnly && c.Initial != "unknown" {
		rep.Error(p+".initial", "with holder_only the check always starts as good", "remove it")
	}
}

// resolveChecks resolves the checks of a group that this node runs.
func resolveChecks(rs *resolver, g *Group, path string) {
	for i, c := range g.Checks {
		if rs.o.Node != "" && !c.On(rs.o.Node) {
			continue
		}
		var build func() error
		// Building a script check looks up its user, who may exist only on the nodes.
		if rs.o.CheckProbe != nil && (rs.o.Node != "" || c.Script == nil) {
			build = func() error { return rs.o.CheckProbe(g.Name, c) }
		}
		c.kinds().resolve(rs, fmt.Sprintf("%s[%d]", path, i), build)
	}
}

// TCPCheck opens a connection.
type TCPCheck struct {
	Address string `mapstructure:"address" required:"true" hint:"write an IP address and a port, such as 127.0.0.1:3306"`
}

func (c *TCPCheck) validate(rep *report.Report, path string) {
	validate.AddrPort(rep, path+".address", c.Address)
}

// HTTPCheck requests a page.
type HTTPCheck struct {
	URL    string `mapstructure:"url" required:"true" hint:"write a URL, such as http://127.0.0.1/health"`
	Status []int  `mapstructure:"status" computed:"200 to 399" range:"100-599" hint:"write status: [200]"`
	Body   string `mapstructure:"body"`
	CAFile string `mapstructure:"ca_file"`
	CA     []byte `mapstructure:"-" json:"-"` // the content of CAFile; nil without one
}

func (c *HTTPCheck) validate(rep *report.Report, path string) {
	switch u, err := url.Parse(c.URL); {
	case c.URL == "":
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		rep.Error(path+".url", "is not a URL with http or https", "write a URL, such as http://127.0.0.1/health")
	case u.User != nil:
		rep.Error(path+".url", "has credentials", "remove them: a page about the server's health needs none, or let a script ask for it")
	}
	validate.AbsolutePath(rep, path+".ca_file", c.CAFile)
	validate.Regexp(rep, path+".body", c.Body)
}

func (c *HTTPCheck) resolve(rs *resolver, path string) {
	c.CA = rs.files.Public(path+".ca_file", c.CAFile)
}

// TLSCheck verifies a server's certificate.
type TLSCheck struct {
	Address    string        `mapstructure:"address" required:"true" hint:"write an IP address and a port, such as 127.0.0.1:443"`
	ServerName string        `mapstructure:"server_name" computed:"the address"`
	ValidFor   time.Duration `mapstructure:"valid_for" default:"0s" range:"0s-87600h"`
	CAFile     string        `mapstructure:"ca_file"`
	CA         []byte        `mapstructure:"-" json:"-"` // the content of CAFile; nil without one
}

func (c *TLSCheck) validate(rep *report.Report, path string) {
	validate.AddrPort(rep, path+".address", c.Address)
	validate.AbsolutePath(rep, path+".ca_file", c.CAFile)
}

func (c *TLSCheck) resolve(rs *resolver, path string) {
	c.CA = rs.files.Public(path+".ca_file", c.CAFile)
}

// InterfaceCheck requires an interface that is up and has a carrier.
type InterfaceCheck struct {
	Name string `mapstructure:"name" required:"true" hint:"write the name of an interface"`
	// Address optionally names an address that the interface must have.
	Address netip.Addr `mapstructure:"address"`
}

func (c *InterfaceCheck) validate(rep *report.Report, path string) {
	validate.Interface(rep, path+".name", c.Name)
}

// FileCheck reads a number from a file.
type FileCheck struct {
	Path string `mapstructure:"path" file:"true" required:"true" hint:"write the file's absolute path"`
	// Format is how the number is written.
	Format string `mapstructure:"format" default:"number" oneof:"number keepalived"`
}

func (c *FileCheck) validate(rep *report.Report, path string) {
	validate.AbsolutePath(rep, path+".path", c.Path)
}

// ProcessCheck counts processes.
type ProcessCheck struct {
	Name string `mapstructure:"name"`
	// Command replaces Name. It matches the start of the command line or, with Whole, all of it.
	Command []string `mapstructure:"command" hint:"write command: [/usr/sbin/nginx]"`
	Whole   bool     `mapstructure:"whole" default:"false"`
	Least   int      `mapstructure:"least" default:"1" range:"1-10000"`
	Most    int      `mapstructure:"most" computed:"any number" range:"1-10000"`
}

func (c *ProcessCheck) validate(rep *report.Report, p string) {
	switch {
	case rep.HasError(p):
	case (c.Name == "") == (len(c.Command) == 0):
		rep.Error(p, "needs exactly one of name and command", "write name: nginx, or command: [/usr/sbin/nginx] for what the command line begins with")
	case c.Whole && len(c.Command) == 0:
		rep.Error(p+".whole", "is about a command", "remove it")
	case c.Most > 0 && c.Most < c.Least:
		rep.Error(p+".most", fmt.Sprintf("%d is fewer than the %d that there must be", c.Most, c.Least), "write a larger number")
	}
}

// PingCheck requires an answer to a ping.
type PingCheck struct {
	Address   netip.Addr `mapstructure:"address" required:"true" hint:"write the address of the gateway"`
	Interface string     `mapstructure:"interface"`
}

func (c *PingCheck) validate(rep *report.Report, path string) {
	validate.Interface(rep, path+".interface", c.Interface)
	if c.Address.IsLinkLocalUnicast() && c.Address.Is6() && c.Interface == "" {
		rep.Error(path+".interface", fmt.Sprintf("%v is on every link", c.Address), "name the interface")
	}
}

// ARPCheck requires that a host on the link answers for an address.
type ARPCheck struct {
	Address   netip.Addr `mapstructure:"address" required:"true" hint:"write the address of the gateway"`
	Interface string     `mapstructure:"interface" required:"true" hint:"write the name of an interface"`
}

func (c *ARPCheck) validate(rep *report.Report, path string) {
	validate.Interface(rep, path+".interface", c.Interface)
	if c.Address.Is6() {
		rep.Error(path+".address", "IPv6 has no ARP", "write ping: {address: ...}")
	}
}

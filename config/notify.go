package config

import (
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/schema"
	"github.com/solevip/solevip/config/internal/validate"
)

// Notify is a receiver of notifications; exactly one of its kinds is set.
type Notify struct {
	Script     *NotifyScript     `mapstructure:"script" short:"path"`
	Keepalived *NotifyKeepalived `mapstructure:"keepalived"`
	FIFO       *NotifyFIFO       `mapstructure:"fifo" short:"path"`
	Mail       *NotifyMail       `mapstructure:"mail"`
	Webhook    *NotifyWebhook    `mapstructure:"webhook" short:"url"`
	// Groups selects events by group. Empty selects all, including events that concern no group.
	Groups []string `mapstructure:"groups" computed:"no filter" hint:"write groups: [mysql]"`
	// Nodes selects the nodes that send. Empty selects all.
	Nodes []string `mapstructure:"nodes" computed:"every node" hint:"write nodes: [db1]"`
	// Events selects the kinds of events. Empty selects all.
	Events []string `mapstructure:"events" computed:"every event" oneof:"role fence blocked unblocked unprotected protected alarm maintenance quorum-lost quorum down no-failover recovered rebuild failover restart" hint:"write events: [role, blocked]"`
	// Roles selects the roles for which the event role is sent. Empty selects all.
	Roles []string `mapstructure:"roles" computed:"every role" oneof:"holder backup claiming fault stopped" hint:"write roles: [holder, fault]"`
}

// Kind returns the key of the kind that is set, or "" if none or several are.
func (n Notify) Kind() string {
	var kinds []string
	for kind, set := range map[string]bool{
		"script": n.Script != nil, "keepalived": n.Keepalived != nil, "fifo": n.FIFO != nil, "mail": n.Mail != nil, "webhook": n.Webhook != nil,
	} {
		if set {
			kinds = append(kinds, kind)
		}
	}
	if len(kinds) != 1 {
		return ""
	}
	return kinds[0]
}

// on reports whether the entry is for a node.
func (n Notify) on(node string) bool { return len(n.Nodes) == 0 || slices.Contains(n.Nodes, node) }

// runsProgram reports whether the entry runs, or feeds, a program when a group's role changes.
func (n Notify) runsProgram(group string) bool {
	program := n.Keepalived != nil || (n.Script != nil || n.FIFO != nil) && (len(n.Events) == 0 || slices.Contains(n.Events, "role"))
	return program && (len(n.Groups) == 0 || slices.Contains(n.Groups, group))
}

// NotifyScript is a program that is run for each event.
type NotifyScript struct {
	Path    string        `mapstructure:"path" file:"true" required:"true" hint:"write the program's absolute path"`
	Args    []string      `mapstructure:"args" hint:"write args: [...]"`
	User    string        `mapstructure:"user" computed:"the daemon's user"`
	Timeout time.Duration `mapstructure:"timeout" default:"30s" range:"100ms-1h"`
}

// NotifyKeepalived holds the notify_* scripts of a keepalived instance or sync group.
type NotifyKeepalived struct {
	Master Program `mapstructure:"master" short:"path"`
	Backup Program `mapstructure:"backup" short:"path"`
	Fault  Program `mapstructure:"fault" short:"path"`
	Stop   Program `mapstructure:"stop" short:"path"`
	Notify Program `mapstructure:"notify" short:"path"` // for every state
	// As says whether the Notify script receives the state of an instance or of a group. If it is
	// empty, that depends on the group.
	As      string        `mapstructure:"as" computed:"instance (several instances: group)" oneof:"instance group"`
	Name    string        `mapstructure:"name" computed:"the instance's name, or the group's"`
	User    string        `mapstructure:"user" computed:"the daemon's user"`
	Timeout time.Duration `mapstructure:"timeout" default:"30s" range:"0s-1h"` // 0 is no limit
}

// Programs returns the programs that are set, by key.
func (k NotifyKeepalived) Programs() map[string]Program {
	out := map[string]Program{"master": k.Master, "backup": k.Backup, "fault": k.Fault, "stop": k.Stop, "notify": k.Notify}
	for key, p := range out {
		if p.Path == "" {
			delete(out, key)
		}
	}
	return out
}

// Program is a program with arguments. An empty Path means that there is none.
type Program struct {
	Path string   `mapstructure:"path" file:"true" required:"true" hint:"write the program's absolute path"`
	Args []string `mapstructure:"args" hint:"write args: [...]"`
}

// NotifyFIFO is a named pipe with a line for each event.
type NotifyFIFO struct {
	Path   string `mapstructure:"path" file:"true" required:"true" hint:"write the pipe's absolute path, such as /run/solevip/events"`
	Format string `mapstructure:"format" default:"json" oneof:"json keepalived"`
	// Reader is an optional program that reads the pipe.
	Reader Program `mapstructure:"reader" short:"path"`
	User   string  `mapstructure:"user" computed:"the daemon's user"`
}

// NotifyMail sends mail by SMTP.
type NotifyMail struct {
	Server     string `mapstructure:"server" required:"true" hint:"write the mail server and its port, such as mail.example.net:587"`
	TLS        string `mapstructure:"tls" default:"starttls" oneof:"starttls implicit none"`
	CAFile     string `mapstructure:"ca_file"`
	CA         []byte `mapstructure:"-" json:"-"` // the content of CAFile; nil without one
	ServerName string `mapstructure:"server_name" computed:"the server's name or address"`
	// From may have {node} in it.
	From         string   `mapstructure:"from" required:"true" hint:"write an address, such as solevip@{node}.example.net"`
	To           []string `mapstructure:"to" required:"true" hint:"write to: [ops@example.net]"`
	Username     string   `mapstructure:"username"`
	PasswordFile string   `mapstructure:"password_file"`
	PasswordEnv  string   `mapstructure:"password_env"`
	Password     Secret   `mapstructure:"-"`
	HELO         string   `mapstructure:"helo" computed:"the machine's name"`
	// Gather is how long the first event waits for others. Pause is the least time between two
	// mails.
	Gather   time.Duration `mapstructure:"gather" default:"2s" range:"0s-10m"`
	Pause    time.Duration `mapstructure:"pause" default:"30s" range:"0s-1h"`
	Timeout  time.Duration `mapstructure:"timeout" default:"10s" range:"100ms-5m"`
	RetryFor time.Duration `mapstructure:"retry_for" default:"15m" range:"1s-24h"`
}

// NotifyWebhook is an HTTP server that each event is posted to.
type NotifyWebhook struct {
	URL         string        `mapstructure:"url" required:"true" hint:"write the address to POST to"`
	HeadersFile string        `mapstructure:"headers_file"`
	Headers     []Header      `mapstructure:"-"` // the content of HeadersFile
	CAFile      string        `mapstructure:"ca_file"`
	CA          []byte        `mapstructure:"-" json:"-"` // the content of CAFile; nil without one
	Timeout     time.Duration `mapstructure:"timeout" default:"10s" range:"100ms-5m"`
	RetryFor    time.Duration `mapstructure:"retry_for" default:"15m" range:"1s-24h"`
}

const (
	maxNotify     = 5000
	maxRecipients = 16
)

func validateNotify(rep *report.Report, c *Config) {
	if len(c.Notify) > maxNotify {
		rep.Error("notify", fmt.Sprintf("%d entries are more than %d", len(c.Notify), maxNotify), "let one webhook, or one reader of a FIFO, notify the others")
	}
	for i := range c.Notify {
		n, p := &c.Notify[i], fmt.Sprintf("notify[%d]", i)
		kind := n.Kind()
		if kind == "" {
			if !rep.HasError(p) {
				rep.Error(p, "needs exactly one kind", "write one of script, keepalived, fifo, mail, webhook")
			}
			continue
		}
		validateFilters(rep, c, n, p)
		switch {
		case n.Script != nil:
			validate.AbsolutePath(rep, p+".script.path", n.Script.Path)
			validate.User(rep, p+".script.user", n.Script.User)
		case n.Keepalived != nil:
			validateKeepalived(rep, c, n, p)
		case n.FIFO != nil:
			validateFIFO(rep, c, i, p)
		case n.Mail != nil:
			validateMail(rep, n.Mail, p+".mail")
		default:
			validateNotifyWebhook(rep, n.Webhook, p+".webhook")
		}
	}
}

func validateFilters(rep *report.Report, c *Config, n *Notify, p string) {
	for i, name := range n.Groups {
		at := fmt.Sprintf("%s.groups[%d]", p, i)
		if _, ok := c.Group(name); ok || name == "" {
			continue
		}
		hint := "write the name of a group"
		if near, ok := schema.Nearest(name, c.groupNames()); ok {
			hint = "did you mean " + near + "?"
		}
		rep.Error(at, fmt.Sprintf("there is no group %q", name), hint)
	}
	validateNodeList(rep, c, n.Nodes, p+".nodes")
	if len(n.Roles) > 0 && len(n.Events) > 0 && !slices.Contains(n.Events, "role") {
		rep.Error(p+".roles", "events has no role", "add role to events, or remove roles")
	}
	for key, list := range map[string][]string{"groups": n.Groups, "events": n.Events, "roles": n.Roles} {
		validate.NotEmpty(rep, p+"."+key, list, "list at least one, or remove the key to be notified of all")
	}
}

func validateKeepalived(rep *report.Report, c *Config, n *Notify, p string) {
	k, at := n.Keepalived, p+".keepalived"
	programs := k.Programs()
	for _, key := range slices.Sorted(maps.Keys(programs)) {
		validate.AbsolutePath(rep, at+"."+key+".path", programs[key].Path)
	}
	if len(programs) == 0 && !rep.HasError(at) {
		rep.Error(at, "names no script", "write one of master, backup, fault, stop, notify")
	}
	validate.User(rep, at+".user", k.User)
	if rep.Has(p + ".events") {
		rep.Error(p+".events", "keepalived's scripts are for roles only", "remove it")
	}
	if k.Name != "" && len(n.Groups) != 1 && (len(c.Groups) > 1 || len(n.Groups) > 1) {
		rep.Error(at+".name", "would apply to several groups", "name the one group: groups: [...]")
	}
	if strings.ContainsAny(k.Name, "\"\\") {
		rep.Error(at+".name", "has a quote or a backslash", "choose another name")
	}
}

// validateFIFO validates a pipe, which must have only one writer on each node.
func validateFIFO(rep *report.Report, c *Config, i int, p string) {
	n, at := c.Notify[i], p+".fifo.path"
	validate.AbsolutePath(rep, at, n.FIFO.Path)
	for j, other := range c.Notify[:i] {
		both := func(node Node) bool { return n.on(node.Name) && other.on(node.Name) }
		if other.FIFO != nil && other.FIFO.Path == n.FIFO.Path && n.FIFO.Path != "" && slices.ContainsFunc(c.Cluster.Nodes, both) {
			rep.Error(at, fmt.Sprintf("is the pipe of notify[%d], too", j), "give each its own: lines of two would mix")
			break
		}
	}
	validate.AbsolutePath(rep, p+".fifo.reader.path", n.FIFO.Reader.Path)
	validate.User(rep, p+".fifo.user", n.FIFO.User)
	if n.FIFO.Format == "keepalived" && rep.Has(p+".events") && !slices.Contains(n.Events, "role") {
		rep.Error(p+".events", "keepalived has lines for roles only", "remove it, or write format: json")
	}
}

func validateMail(rep *report.Report, m *NotifyMail, p string) {
	host, port, err := net.SplitHostPort(m.Server)
	if number, bad := strconv.ParseUint(port, 10, 16); m.Server != "" && (err != nil || host == "" || bad != nil || number == 0) {
		rep.Error(p+".server", fmt.Sprintf("%q is not a server with a port", m.Server), "write mail.example.net:587, or 465 with tls: implicit")
	}
	validate.MailAddress(rep, p+".from", strings.ReplaceAll(m.From, "{node}", "node"))
	validate.Placeholders(rep, p+".from", m.From, "{node}")
	for i, to := range m.To {
		validate.MailAddress(rep, fmt.Sprintf("%s.to[%d]", p, i), to)
	}
	switch {
	case rep.Has(p+".to") && len(m.To) == 0 && !rep.HasError(p+".to"):
		rep.Error(p+".to", "is empty", "write to: [ops@example.net]")
	case len(m.To) > maxRecipients:
		rep.Error(p+".to", fmt.Sprintf("%d recipients are more than %d", len(m.To), maxRecipients), "let the mail server have one address for them all")
	}
	validate.AbsolutePath(rep, p+".ca_file", m.CAFile)
	validate.AbsolutePath(rep, p+".password_file", m.PasswordFile)
	secret := m.PasswordFile != "" || m.PasswordEnv != ""
	switch {
	case m.PasswordFile != "" && m.PasswordEnv != "":
		rep.Error(p+".password_env", "there is a password_file, too", "keep one of them")
	case m.Username != "" && !secret && !rep.HasError(p):
		rep.Error(p+".username", "there is no password", "write password_file: /etc/solevip/mail.pass")
	case m.Username == "" && secret && !rep.HasError(p+".username"):
		rep.Error(p+".username", "is missing", "write whose password it is")
	case m.TLS == "none" && secret:
		rep.Error(p+".tls", "the password would be sent in the clear", "remove it, and mail is sent with STARTTLS; or send without a password")
	case m.TLS == "none" && !isLocalHost(host):
		rep.Warn(p+".tls", "mail to "+host+" can be read and changed in transit", "remove it where the server knows STARTTLS")
	}
	if m.TLS == "none" && (m.CAFile != "" || m.ServerName != "") {
		rep.Error(p+".tls", "there is a ca_file or a server_name, which are for TLS", "remove them, or tls")
	}
}

func validateNotifyWebhook(rep *report.Report, w *NotifyWebhook, p string) {
	u, err := url.Parse(w.URL)
	switch {
	case w.URL == "":
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		rep.Error(p+".url", "is not a URL with http or https", "write https://hooks.example.net/solevip")
	case u.User != nil:
		rep.Error(p+".url", "has credentials", "put the header Authorization into a headers_file")
	case u.Scheme == "http" && !isLocalHost(u.Hostname()):
		rep.Warn(p+".url", "notifications to "+u.Host+" can be read and changed in transit", "write https://")
	}
	validate.AbsolutePath(rep, p+".headers_file", w.HeadersFile)
	validate.AbsolutePath(rep, p+".ca_file", w.CAFile)
}

// isLocalHost reports whether a host is this node.
func isLocalHost(host string) bool { return host == "localhost" || isLoopback(host) }

// resolveNotify resolves the entries for which this node sends notifications. Each node sends its
// own events; so does an arbiter, though it has no groups.
func resolveNotify(rs *resolver, c *Config) {
	node, known := c.Node(rs.o.Node)
	for i, n := range c.Notify {
		if known && !c.notifies(n, node) {
			continue
		}
		path := fmt.Sprintf("notify[%d]", i)
		clean := rs.rep.Clean(path, func() { resolveNotifyKind(rs, n, path) })
		// Building a script's notifier looks up its user, who may exist only on the nodes.
		needsNode := n.Script != nil || n.Keepalived != nil
		if clean && rs.o.CheckNotify != nil && (rs.o.Node != "" || !needsNode) {
			reportBuild(rs.rep, path+"."+n.Kind(), rs.o.CheckNotify(n))
		}
	}
}

func resolveNotifyKind(rs *resolver, n Notify, p string) {
	switch {
	case n.Script != nil:
		rs.programs.User(p+".script.user", n.Script.User)
		rs.script(p+".script", n.Script.Path, nil, n.Script.User)
	case n.Keepalived != nil:
		rs.programs.User(p+".keepalived.user", n.Keepalived.User)
		programs := n.Keepalived.Programs()
		for _, key := range slices.Sorted(maps.Keys(programs)) {
			rs.script(p+".keepalived."+key, programs[key].Path, programs[key].Args, n.Keepalived.User)
		}
	case n.FIFO != nil:
		rs.programs.User(p+".fifo.user", n.FIFO.User)
		rs.script(p+".fifo.reader", n.FIFO.Reader.Path, n.FIFO.Reader.Args, n.FIFO.User)
	case n.Mail != nil:
		n.Mail.CA = rs.files.Public(p+".mail.ca_file", n.Mail.CAFile)
		n.Mail.Password = rs.password(p+".mail", n.Mail.PasswordFile, n.Mail.PasswordEnv, maxPassword)
	case n.Webhook != nil:
		n.Webhook.CA = rs.files.Public(p+".webhook.ca_file", n.Webhook.CAFile)
		n.Webhook.Headers = rs.headers(p+".webhook.headers_file", n.Webhook.HeadersFile)
	}
}

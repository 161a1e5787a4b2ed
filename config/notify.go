package config

import "time"

// Notify is somebody or something that is told after a change; exactly one of its kinds is set.
type Notify struct {
	Script     *NotifyScript     `mapstructure:"script" short:"path"`
	Keepalived *NotifyKeepalived `mapstructure:"keepalived"`
	FIFO       *NotifyFIFO       `mapstructure:"fifo" short:"path"`
	Mail       *NotifyMail       `mapstructure:"mail"`
	Webhook    *NotifyWebhook    `mapstructure:"webhook" short:"url"`
	// Groups are those whose events are told; empty: all, and what is about no group.
	Groups []string `mapstructure:"groups" computed:"every group, and what is about none" hint:"write groups: [mysql]"`
	// Nodes are those that tell; empty: all.
	Nodes []string `mapstructure:"nodes" computed:"every node" hint:"write nodes: [db1]"`
	// Events are the kinds that are told; empty: all.
	Events []string `mapstructure:"events" computed:"every event" oneof:"role fence blocked unblocked unprotected protected alarm maintenance quorum-lost quorum down no-failover recovered" hint:"write events: [role, blocked]"`
	// Roles are those that are told of the event role; empty: all.
	Roles []string `mapstructure:"roles" computed:"every role" oneof:"holder backup claiming fault stopped" hint:"write roles: [holder, fault]"`
}

// NotifyScript is a program that is run for each event.
type NotifyScript struct {
	Path    string        `mapstructure:"path" required:"true" hint:"write the program's absolute path"`
	Args    []string      `mapstructure:"args" hint:"write args: [...]"`
	User    string        `mapstructure:"user" computed:"the daemon's"`
	Timeout time.Duration `mapstructure:"timeout" default:"30s" range:"100ms-1h"`
}

// NotifyKeepalived is the notify_* scripts of a keepalived instance or sync group.
type NotifyKeepalived struct {
	Master Program `mapstructure:"master" short:"path"`
	Backup Program `mapstructure:"backup" short:"path"`
	Fault  Program `mapstructure:"fault" short:"path"`
	Stop   Program `mapstructure:"stop" short:"path"`
	Notify Program `mapstructure:"notify" short:"path"` // for every state
	// As is what the script for every state is told that the state is of; completed by the check
	// unless it depends on the group.
	As      string        `mapstructure:"as" computed:"group if the group has several instances, else instance" oneof:"instance group"`
	Name    string        `mapstructure:"name" computed:"the instance's name, or the group's"`
	User    string        `mapstructure:"user" computed:"the daemon's"`
	Timeout time.Duration `mapstructure:"timeout" default:"30s" range:"0s-1h"` // 0 is no limit
}

// Programs are those that are set, by their keys.
func (k NotifyKeepalived) Programs() map[string]Program {
	out := map[string]Program{"master": k.Master, "backup": k.Backup, "fault": k.Fault, "stop": k.Stop, "notify": k.Notify}
	for key, p := range out {
		if p.Path == "" {
			delete(out, key)
		}
	}
	return out
}

// Program is a program with arguments; one without a Path is none.
type Program struct {
	Path string   `mapstructure:"path" required:"true" hint:"write the program's absolute path"`
	Args []string `mapstructure:"args" hint:"write args: [...]"`
}

// NotifyFIFO is a named pipe with a line for each event.
type NotifyFIFO struct {
	Path   string `mapstructure:"path" required:"true" hint:"write the pipe's absolute path, such as /run/solevip/events"`
	Format string `mapstructure:"format" default:"json" oneof:"json keepalived"`
	// Reader is a program that reads the pipe; one without a Path is none.
	Reader Program `mapstructure:"reader" short:"path"`
	User   string  `mapstructure:"user" computed:"the daemon's"`
}

// NotifyMail is mail by SMTP.
type NotifyMail struct {
	Server     string `mapstructure:"server" required:"true" hint:"write the mail server and its port, such as mail.example.net:587"`
	TLS        string `mapstructure:"tls" default:"starttls" oneof:"starttls implicit none"`
	CAFile     string `mapstructure:"ca_file"`
	CA         []byte `mapstructure:"-" json:"-"` // what CAFile says; nil: none is named
	ServerName string `mapstructure:"server_name" computed:"the server's name or address"`
	// From may have {node} in it.
	From         string   `mapstructure:"from" required:"true" hint:"write an address, such as solevip@{node}.example.net"`
	To           []string `mapstructure:"to" required:"true" hint:"write to: [ops@example.net]"`
	Username     string   `mapstructure:"username"`
	PasswordFile string   `mapstructure:"password_file"`
	PasswordEnv  string   `mapstructure:"password_env"`
	Password     Secret   `mapstructure:"-"`
	HELO         string   `mapstructure:"helo" computed:"the machine's name"`
	// Gather is how long the first event waits for others, and Pause the least time between two mails.
	Gather   time.Duration `mapstructure:"gather" default:"2s" range:"0s-10m"`
	Pause    time.Duration `mapstructure:"pause" default:"30s" range:"0s-1h"`
	Timeout  time.Duration `mapstructure:"timeout" default:"10s" range:"100ms-5m"`
	RetryFor time.Duration `mapstructure:"retry_for" default:"15m" range:"1s-24h"`
}

// NotifyWebhook is an HTTP server that each event is posted to.
type NotifyWebhook struct {
	URL         string        `mapstructure:"url" required:"true" hint:"write the address to POST to"`
	HeadersFile string        `mapstructure:"headers_file"`
	Headers     []Header      `mapstructure:"-"` // what HeadersFile says
	CAFile      string        `mapstructure:"ca_file"`
	CA          []byte        `mapstructure:"-" json:"-"` // what CAFile says; nil: none is named
	Timeout     time.Duration `mapstructure:"timeout" default:"10s" range:"100ms-5m"`
	RetryFor    time.Duration `mapstructure:"retry_for" default:"15m" range:"1s-24h"`
}

// Kind is the key that is set; empty when none or several are.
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

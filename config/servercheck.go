package config

import (
	"cmp"
	"net/netip"
	"time"
)

// ServerCheck is a health check of a real server; exactly one of its kinds is set. Unlike a
// [Check] it needs no address, so that one can serve for all real servers.
type ServerCheck struct {
	Name   string        `mapstructure:"name" computed:"the kind"`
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

// ServerHTTP asks a real server for a page.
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

// ServerTLS looks at a real server's certificate.
type ServerTLS struct {
	ServerName string        `mapstructure:"server_name" computed:"the address"`
	ValidFor   time.Duration `mapstructure:"valid_for" default:"0s" range:"0s-87600h"`
	CAFile     string        `mapstructure:"ca_file"`
	CA         []byte        `mapstructure:"-" json:"-"`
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

// ServerUDP sends a datagram. Send and Expect are hex digits.
type ServerUDP struct {
	Send      string `mapstructure:"send" plain:"true"`
	Reply     bool   `mapstructure:"reply" computed:"true with expect or a length"`
	Expect    string `mapstructure:"expect" plain:"true"`
	MinLength int    `mapstructure:"min_length" range:"1-65535"`
	MaxLength int    `mapstructure:"max_length" range:"1-65535"`
}

// ServerScript runs a program.
type ServerScript struct {
	Path       string   `mapstructure:"path" required:"true" hint:"write the program's absolute path"`
	Args       []string `mapstructure:"args" hint:"write args: [...]"`
	User       string   `mapstructure:"user" computed:"the daemon's"`
	SetsWeight bool     `mapstructure:"sets_weight" default:"false"`
}

// ServerFile reads a number.
type ServerFile struct {
	Path    string `mapstructure:"path" required:"true" hint:"write the file's absolute path"`
	Weight  int    `mapstructure:"weight" default:"0" range:"-2147483647-2147483647"`
	Reverse bool   `mapstructure:"reverse" default:"false"`
}

// kind is the key that is set; it is empty when none or several are.
func (c ServerCheck) kind() (kind string) {
	for key, set := range map[string]bool{
		"tcp": c.TCP != nil, "http": c.HTTP != nil, "tls": c.TLS != nil, "smtp": c.SMTP != nil, "dns": c.DNS != nil,
		"udp": c.UDP != nil, "ping": c.Ping != nil, "mysql": c.MySQL != nil, "script": c.Script != nil, "file": c.File != nil,
	} {
		if set && kind != "" {
			return ""
		}
		if set {
			kind = key
		}
	}
	return kind
}

func (c ServerCheck) needsPort() bool { return c.Ping == nil && c.Script == nil && c.File == nil }

// Target is where the check asks about a real server of a virtual server.
func (c ServerCheck) Target(v *VirtualServer, r RealServer) netip.AddrPort {
	at := r.Address.AddrPort()
	port := cmp.Or(c.Port, at.Port())
	if port == 0 && len(v.Addresses) > 0 {
		port = v.Addresses[0].AddrPort().Port()
	}
	return netip.AddrPortFrom(cmp.Or(c.Address, at.Addr()), port)
}

package config

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/program"
	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
	"github.com/solevip/solevip/internal/dbkind"
)

// Database is the server behind a group, which solevip itself promotes and sets read-only. The
// driver finds omitted values on the node.
type Database struct {
	Kind string `mapstructure:"kind" required:"true" oneof:"mariadb mysql postgresql" hint:"write kind: mariadb, kind: mysql, or kind: postgresql"`
	// AloneAfter is how long commits wait for a partner that doesn't answer: a duration, or never.
	AloneAfter string `mapstructure:"alone_after" default:"5s" plain:"true" hint:"write a duration, such as 5s, or never, which blocks writes while there is no synchronous standby"`
	// AloneAfterDuration and Never are the parsed value of AloneAfter.
	AloneAfterDuration time.Duration `mapstructure:"-"`
	Never              bool          `mapstructure:"-"`
	// Async lists the members that never become the synchronous standby.
	Async []string `mapstructure:"async" json:",omitempty" hint:"write async: [db3]"`
	// DownAfter is how long a writer may complete no commit before it hands over to its partner.
	DownAfter time.Duration `mapstructure:"down_after" default:"4s" range:"3s-1h"`
	// CloseWithin is how long a planned move waits for transactions to end.
	CloseWithin time.Duration `mapstructure:"close_within" default:"10s" range:"100ms-10m"`
	// HoldAnswers makes the guard hold back answers to clients while commits wait for a silent
	// partner.
	HoldAnswers bool `mapstructure:"hold_answers" default:"true"`
	// RefuseDuringMove makes new connections to the VIPs fail in a planned move, instead of waiting.
	RefuseDuringMove bool `mapstructure:"refuse_during_move" default:"false" json:",omitempty"`
	// RebuildOnMissingLog rebuilds a replica automatically when the primary no longer has the log that it
	// needs.
	RebuildOnMissingLog bool `mapstructure:"rebuild_on_missing_log" default:"true" json:",omitempty"`
	// VerifyInBackground slowly compares this node's replica with the primary when nothing is in doubt.
	VerifyInBackground bool `mapstructure:"verify_in_background" default:"true" json:",omitempty"`
	// Addresses has, for each member, the address at which the others reach its server.
	Addresses map[string]netip.Addr `mapstructure:"addresses" computed:"cluster.nodes.NODE.address" entry:"NODE" hint:"write addresses: {db1: 10.1.0.5, db2: 10.1.0.6}"`
	// ReplicationTLS may be nil, which means the same as an empty one.
	ReplicationTLS *ReplicationTLS `mapstructure:"replication_tls" short:"mode" hint:"write replication_tls: {mode: verify-full, ca_file: /etc/ssl/db-ca.crt}"`
	Port           uint16          `mapstructure:"port" computed:"detected (with control: 3306 or 5432)" range:"1-65535"`
	PortOmitted    bool            `mapstructure:"-"`                                                                  // Port is only the default of the kind
	NodePort       uint16          `mapstructure:"node_port" range:"1024-65535" json:"-" hint:"write node_port: 5000"` // copied to [Group.NodePort]
	Socket         string          `mapstructure:"socket" file:"true" computed:"detected"`
	Data           string          `mapstructure:"data" file:"true" computed:"detected"`
	Unit           string          `mapstructure:"unit" computed:"detected among the mariadb, mysql and postgresql units"`
	Control        string          `mapstructure:"control" file:"true"`
	RebuildCommand RebuildCommand  `mapstructure:"rebuild_command" short:"path"`
	Username       string          `mapstructure:"username" computed:"root (PostgreSQL: the data directory's owner)"`
	PasswordFile   string          `mapstructure:"password_file"`
	PasswordEnv    string          `mapstructure:"password_env"`
	Password       Secret          `mapstructure:"-"`
}

// complete fills in the defaults of the kind; the driver finds the rest on the node. An unknown
// kind gets none, and the decoder has reported it already.
func (b *Database) complete() {
	if kind, err := dbkind.Lookup(b.Kind); err == nil {
		b.PortOmitted, b.Port, b.Username = b.Port == 0, cmp.Or(b.Port, kind.Port), cmp.Or(b.Username, kind.User)
	}
}

// RebuildCommand is a program that restores a backup. An empty Path means that there is none.
type RebuildCommand struct {
	Path string   `mapstructure:"path" file:"true" required:"true" hint:"write the program's absolute path"`
	Args []string `mapstructure:"args" hint:"write args: [...]"`
	User string   `mapstructure:"user" computed:"the data directory's owner"`
}

// ReplicationTLS says how a member verifies another member's server, and which certificate it
// presents.
type ReplicationTLS struct {
	// Mode is empty for the automatic mode: TLS is required, and solevip verifies the other server by
	// its own means. With a CAFile it is never empty.
	Mode     string `mapstructure:"mode" computed:"automatic" oneof:"prefer require verify-ca verify-full"`
	CAFile   string `mapstructure:"ca_file"`
	CertFile string `mapstructure:"cert_file"`
	KeyFile  string `mapstructure:"key_file"`
}

func validateDatabase(rep *report.Report, c *Config, g *Group, path string) {
	b := g.Database
	if b == nil {
		return
	}
	if g.Protection == ProtectVRRP && !rep.HasError("groups."+g.Name+".protection") {
		rep.Error(path, "a group with protection: vrrp can't have a database: two nodes could be primary at once",
			"write protection: fence, or protection: lease if there is no fence device")
	}
	b.complete()
	for _, other := range c.Groups {
		if other.Name == g.Name {
			break
		}
		if o := other.Database; o != nil && b.Port != 0 && o.Port == b.Port && (!b.PortOmitted && !o.PortOmitted || b.Unit == "" || o.Unit == "" || fullUnitName(b.Unit) == fullUnitName(o.Unit)) {
			rep.Error(path, "group "+other.Name+" has the server at port "+strconv.Itoa(int(b.Port))+", too, and one server can't be writable for one group and read-only for another",
				"put the VIPs of both into one group, or write the port of another server")
		}
	}
	validateReplicationTLS(rep, b, path+".replication_tls")
	validateAloneAfter(rep, b, path+".alone_after")
	validateAsync(rep, c, g, path+".async")
	validateMemberKeys(rep, c, g, path+".addresses", slices.Sorted(maps.Keys(b.Addresses)))
	validateDatabaseAddresses(rep, c, g, path)
	for key, file := range map[string]string{"socket": b.Socket, "data": b.Data, "control": b.Control, "password_file": b.PasswordFile} {
		validate.AbsolutePath(rep, path+"."+key, file)
	}
	validate.AbsolutePath(rep, path+".rebuild_command.path", b.RebuildCommand.Path)
	validate.User(rep, path+".rebuild_command.user", b.RebuildCommand.User)
	if strings.Contains(b.RebuildCommand.User, "?") {
		rep.Error(path+".rebuild_command.user", "can't be an optional user", "remove the question mark")
	}
	switch {
	case b.Unit != "" && b.Control != "":
		rep.Error(path+".control", "there is a unit, too, and only one of them can start the server", "keep one of them")
	case strings.ContainsAny(b.Unit, "/ "):
		rep.Error(path+".unit", fmt.Sprintf("%q is not a systemd unit", b.Unit), "write its name, such as mariadb.service")
	}
	if b.PasswordFile != "" && b.PasswordEnv != "" {
		rep.Error(path+".password_env", "there is a password_file, too", "keep one of them")
	}
}

func validateAsync(rep *report.Report, c *Config, g *Group, path string) {
	async := g.Database.Async
	for i, m := range async {
		switch at := fmt.Sprintf("%s[%d]", path, i); {
		case rep.HasError(at) || !requireNode(rep, c, at, m):
		case !g.MayHold(m):
			rep.Error(at, m+" is not a member of the group", "remove it, or make it a member")
		case slices.Contains(async[:i], m):
			rep.Error(at, m+" is here twice", "remove one")
		}
	}
	if len(async) > 0 && len(g.Members)-len(async) < 2 && !rep.HasError(path) {
		rep.Error(path, "leaves no member to be the synchronous standby", "keep two members out of this list")
	}
}

// validateDatabaseAddresses fills in the address of each member's server.
func validateDatabaseAddresses(rep *report.Report, c *Config, g *Group, path string) {
	full := map[string]netip.Addr{}
	for _, m := range g.Members {
		node, _ := c.Node(m)
		full[m] = node.Address
		if a, ok := g.Database.Addresses[m]; ok {
			full[m] = a
		}
		if !full[m].IsValid() && !rep.HasError("cluster.nodes."+m) {
			rep.Error(path, "the database server of "+m+" has no address", "write an address for "+m+" in cluster.nodes")
		}
	}
	g.Database.Addresses = full
}

// shortestAlone is the least alone_after. One lost packet must not make a writer give up its
// partner.
const shortestAlone = 500 * time.Millisecond

func validateAloneAfter(rep *report.Report, b *Database, path string) {
	if b.Never = strings.EqualFold(b.AloneAfter, "never"); b.Never || rep.HasError(path) {
		return
	}
	const hint = "write a duration, such as 5s, or never, which blocks writes while there is no synchronous standby"
	var err error
	if b.AloneAfterDuration, err = time.ParseDuration(b.AloneAfter); err != nil {
		rep.Error(path, fmt.Sprintf("%q is not a duration", b.AloneAfter), hint)
	} else if b.AloneAfterDuration < shortestAlone || b.AloneAfterDuration > time.Hour {
		rep.Error(path, fmt.Sprintf("%v is not between %v and 1h", b.AloneAfterDuration, shortestAlone), hint)
	}
}

func validateReplicationTLS(rep *report.Report, b *Database, path string) {
	t := b.ReplicationTLS
	if t == nil {
		return
	}
	for key, file := range map[string]string{"ca_file": t.CAFile, "cert_file": t.CertFile, "key_file": t.KeyFile} {
		if validate.AbsolutePath(rep, path+"."+key, file); strings.ContainsAny(file, " \t\n'\\") {
			rep.Error(path+"."+key, "the server can't be given this path", "use one without spaces, quotes and backslashes")
		}
	}
	if t.Mode == "" && t.CAFile != "" {
		t.Mode = "verify-full"
	}
	kind, err := dbkind.Lookup(b.Kind)
	verifies := strings.HasPrefix(t.Mode, "verify-")
	switch {
	case verifies && t.CAFile == "":
		rep.Error(path+".mode", t.Mode+" needs a CA", "write ca_file: /etc/ssl/db-ca.crt")
	case !verifies && t.CAFile != "" && !rep.HasError(path+".mode"):
		rep.Error(path+".ca_file", "with "+t.Mode+" nothing is verified", "write mode: verify-full")
	case t.Mode == "verify-ca" && err == nil && !kind.VerifiesCAAlone:
		rep.Error(path+".mode", "a replica of "+kind.Title+" verifies the CA only together with the address", "write mode: verify-full")
	case (t.CertFile == "") != (t.KeyFile == ""):
		rep.Error(path, "a certificate needs its key", "write both cert_file and key_file")
	}
}

func resolveDatabase(rs *resolver, b *Database, path string) {
	rs.programs.Inspect(program.Invocation{Key: path + ".control", Path: b.Control})
	rebuild, at := b.RebuildCommand, path+".rebuild_command"
	rs.programs.User(at+".user", rebuild.User)
	rs.programs.Inspect(program.Invocation{Key: at + ".path", Path: rebuild.Path, Args: rebuild.Args, User: rebuild.User})
	if t := b.ReplicationTLS; t != nil {
		rs.files.Public(path+".replication_tls.ca_file", t.CAFile)
		rs.files.Public(path+".replication_tls.cert_file", t.CertFile)
	}
	b.Password = rs.password(path, b.PasswordFile, b.PasswordEnv, maxPassword)
}

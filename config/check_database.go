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

	"github.com/solevip/solevip/internal/dbkind"
)

// shortestAlone is how soon a writer may give its partner up: a lost packet must not do it.
const shortestAlone = 500 * time.Millisecond

func (d *document) checkDatabase(c *Config, g *Group, path string) {
	b := g.Database
	if b == nil {
		return
	}
	if g.Protection != ProtectFence && !d.anyWrong("groups."+g.Name+".protection") {
		d.wrong(path, fmt.Sprintf("a group with protection: %s can't have a database: nothing proves that the former holder's server accepts no more writes", g.Protection),
			"write protection: fence")
	}
	b.complete()
	for _, other := range c.Groups {
		if other.Name == g.Name {
			break
		}
		if other.Database != nil && b.Port != 0 && other.Database.Port == b.Port {
			d.wrong(path, "group "+other.Name+" has the server at port "+strconv.Itoa(int(b.Port))+", too, and one server can't be open for one group and closed for another",
				"put the addresses of both into one group, or write the port of another server")
		}
	}
	d.checkReplicationTLS(b, path+".replication_tls")
	d.checkAlone(b, path+".alone_after")
	d.checkTable(c, g, path+".addresses", slices.Sorted(maps.Keys(b.Addresses)))
	d.checkServers(c, g, path)
	for key, file := range map[string]string{"socket": b.Socket, "data": b.Data, "control": b.Control, "password_file": b.PasswordFile} {
		d.absolute(path+"."+key, file)
	}
	d.absolute(path+".rebuild_command.path", b.RebuildCommand.Path)
	d.checkUser(path+".rebuild_command.user", b.RebuildCommand.User)
	switch {
	case b.Unit != "" && b.Control != "":
		d.wrong(path+".control", "there is a unit, too, and only one of them can start the server", "keep one of them")
	case strings.ContainsAny(b.Unit, "/ "):
		d.wrong(path+".unit", fmt.Sprintf("%q is no unit of systemd", b.Unit), "write its name, such as mariadb.service")
	}
	if b.PasswordFile != "" && b.PasswordEnv != "" {
		d.wrong(path+".password_env", "there is a password_file, too", "keep one of them")
	}
}

// complete fills in the defaults of the kind; the driver finds the rest on the node. An unknown
// kind gets none, and the decoder has reported it already.
func (b *Database) complete() {
	if kind, err := dbkind.Lookup(b.Kind); err == nil {
		b.Port, b.Username = cmp.Or(b.Port, kind.Port), cmp.Or(b.Username, kind.User)
	}
}

// checkServers finds out where each member's server is.
func (d *document) checkServers(c *Config, g *Group, path string) {
	full := map[string]netip.Addr{}
	for _, m := range g.Members {
		node, _ := c.Node(m)
		full[m] = node.Address
		if a, ok := g.Database.Addresses[m]; ok {
			full[m] = a
		}
		if !full[m].IsValid() && !d.anyWrong("cluster.nodes."+m) {
			d.wrong(path, "nothing says at which address the server of "+m+" is reached", "write an address for "+m+" in cluster.nodes")
		}
	}
	g.Database.Addresses = full
}

func (d *document) checkAlone(b *Database, path string) {
	if b.Never = strings.EqualFold(b.AloneAfter, "never"); b.Never || d.anyWrong(path) {
		return
	}
	const hint = "write a duration, such as 5s, or never: rather no writes than one copy"
	var err error
	if b.Alone, err = time.ParseDuration(b.AloneAfter); err != nil {
		d.wrong(path, fmt.Sprintf("%q is not a duration", b.AloneAfter), hint)
	} else if b.Alone < shortestAlone || b.Alone > time.Hour {
		d.wrong(path, fmt.Sprintf("%v is not between %v and 1h", b.Alone, shortestAlone), hint)
	}
}

// checkReads wants the addresses for readers to be a group of their own, which the same nodes may hold.
func (d *document) checkReads(c *Config, g *Group, path string) {
	if g.Reads == "" || d.anyWrong(path) {
		return
	}
	i := slices.IndexFunc(c.Groups, func(o Group) bool { return o.Name == g.Reads })
	switch {
	case i < 0:
		d.wrong(path, fmt.Sprintf("no group is called %q", g.Reads), "write the name of the group that has the database")
	case g.Database != nil || c.Groups[i].Database == nil:
		d.wrong(path, "is for another group than the one with the database", "write database in the group of the writer's addresses, and reads in a group for the readers'")
	case g.Protection == ProtectVRRP:
		d.wrong(path, "needs the ledger, which says where the partner is, and a group with protection: vrrp has none", "write protection: lease: two readers' addresses do no harm to data")
	}
}

// shortestLag is above the two heartbeats by which the reports of a sound pair may differ, also when halved.
const shortestLag = 5 * time.Second

func (d *document) checkMaxLag(g *Group, path string) {
	switch {
	case g.MaxLag == 0 || d.anyWrong(path):
	case g.Reads == "":
		d.wrong(path, "is only for a group with reads", "write it beside reads, in the group of the readers' addresses")
	case g.MaxLag < shortestLag:
		d.wrong(path, fmt.Sprintf("%v is below %v: the lag is measured in heartbeats, one a second", g.MaxLag, shortestLag), "write max_lag: 30s, or leave it out for no limit")
	}
}

func (d *document) checkReplicationTLS(b *Database, path string) {
	t := b.ReplicationTLS
	if t == nil {
		return
	}
	for key, file := range map[string]string{"ca_file": t.CAFile, "cert_file": t.CertFile, "key_file": t.KeyFile} {
		if d.absolute(path+"."+key, file); strings.ContainsAny(file, " \t\n'\\") {
			d.wrong(path+"."+key, "the server can't be given this path", "use one without spaces, quotes and backslashes")
		}
	}
	kind, err := dbkind.Lookup(b.Kind)
	verifies := strings.HasPrefix(t.Mode, "verify-")
	switch {
	case verifies && t.CAFile == "":
		d.wrong(path+".mode", t.Mode+" needs a CA", "write ca_file: /etc/ssl/db-ca.crt")
	case !verifies && t.CAFile != "" && !d.anyWrong(path+".mode"):
		d.wrong(path+".ca_file", "with "+t.Mode+" nothing is verified", "write mode: verify-full")
	case t.Mode == "verify-ca" && err == nil && !kind.VerifiesCAAlone:
		d.wrong(path+".mode", "a replica of "+kind.Title+" verifies the CA only together with the address", "write mode: verify-full")
	case (t.CertFile == "") != (t.KeyFile == ""):
		d.wrong(path, "a certificate needs its key", "write both cert_file and key_file")
	}
}

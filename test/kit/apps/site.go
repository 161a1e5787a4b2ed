package apps

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// Route is a way from an application to the primary.
type Route string

// The routes of docs/clients.md.
const (
	VIP              Route = "VIP"
	HostList         Route = "host list" // of node ports, only for [Libpq]
	HAProxy          Route = "HAProxy"   // in front of the node ports
	PgBouncer        Route = "PgBouncer" // in front of the VIP, only for [Libpq]
	PgBouncerHAProxy Route = "PgBouncer and HAProxy"
)

var routes = []Route{VIP, HostList, HAProxy, PgBouncer, PgBouncerHAProxy}

// PoolPort returns the port of the route's PgBouncer on the applications' machine, or "".
func (r Route) PoolPort() string {
	return map[Route]string{PgBouncer: "6432", PgBouncerHAProxy: "6433"}[r]
}

// Drivers returns the drivers that take the route to a kind of database.
func (r Route) Drivers(kind string) []Driver {
	switch {
	case r == VIP || r == HAProxy:
		return Drivers(kind)
	case kind == "postgresql":
		return []Driver{Libpq}
	}
	return nil
}

// Site has the names and addresses that replace those of the manual's examples.
type Site struct {
	Kind      string   // of database, as in solevip's configuration
	VIP, Port string   // Port is the server's
	Members   []string // the node ports, as host:port
	Balancer  string   // HAProxy's port on the applications' machine

	// User begins the names of the [Site.Accounts].
	User, Password, Database string
	// Table has a column id for 64-bit numbers.
	Table string
	// LongQuery is what the waiting connection runs. It must last an hour, and hold up no switchover.
	LongQuery string
}

// Accounts returns the users that must exist. Each driver has its own on each route. Otherwise one
// driver's login would fill MySQL's password cache, and hide that another can't log in by itself.
func (s Site) Accounts() (users []string) {
	for _, r := range routes {
		for _, d := range r.Drivers(s.Kind) {
			users = append(users, s.account(d, r))
		}
	}
	return users
}

func (s Site) account(d Driver, r Route) string {
	return fmt.Sprintf("%s_%s%d", s.User, d.id, slices.Index(routes, r))
}

// Line returns the manual's connection line for a driver and a route.
func (s Site) Line(d Driver, r Route) (string, error) {
	heading := map[Route]string{VIP: "With a VIP", HostList: "libpq", HAProxy: "With a VIP"}[r]
	pattern := `(?m)^\| ` + regexp.QuoteMeta(d.Name) + " \\| `([^`]+)` \\|$"
	switch {
	case r == HostList:
		pattern = `(?m)^(postgresql://.*)$`
	case r.PoolPort() != "":
		heading, pattern = "PgBouncer", "`(postgresql://[^`]+)`"
	}
	found, err := inManual(heading, pattern, 1)
	if err != nil {
		return "", err
	}
	if r == HAProxy {
		if found[0], err = pointAtHAProxy(found[0]); err != nil {
			return "", err
		}
	}
	return s.localize(found[0], d, r), nil
}

// pointAtHAProxy gives a line for the VIP the host and the port that the manual names for HAProxy.
func pointAtHAProxy(line string) (string, error) {
	at, err := inManual("HAProxy", "the\\s+(?:host|port)\\s+`([^`]+)`", 2)
	if err != nil {
		return "", err
	}
	return strings.NewReplacer("10.0.0.100", at[0], "5432", at[1], "3306", at[1]).Replace(line), nil
}

// PgBouncerConfig returns the manual's settings for a route, and those without which PgBouncer
// doesn't start. The file of passwords is the second result, and must be saved as authFile.
func (s Site) PgBouncerConfig(r Route, authFile string) (config, passwords string, err error) {
	blocks, err := inManual("PgBouncer", "```ini\n([^`]+)```", 2)
	if err != nil {
		return "", "", err
	}
	config = s.localize(blocks[map[Route]int{PgBouncer: 0, PgBouncerHAProxy: 1}[r]], Libpq, r)
	config += fmt.Sprintf("[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = %s\nunix_socket_dir =\nauth_file = %s\n",
		r.PoolPort(), authFile)
	return config, fmt.Sprintf("%q %q\n", s.account(Libpq, r), s.Password), nil
}

func (s Site) localize(text string, d Driver, r Route) string {
	return strings.NewReplacer(
		"db1:5000,db2:5000,db3:5000", strings.Join(s.Members, ","),
		"10.0.0.100", s.VIP, "5432", s.Port, "3306", s.Port, "6000", s.Balancer, "6432", r.PoolPort(),
		"app", s.account(d, r), "PASSWORD", s.Password, "shop", s.Database,
	).Replace(text)
}

// inManual returns the first group of each match between a heading of docs/clients.md and the next.
func inManual(heading, pattern string, want int) (found []string, err error) {
	page, err := os.ReadFile(source("docs/clients.md"))
	if err != nil {
		return nil, err
	}
	_, section, _ := strings.Cut(string(page), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(section, -1) {
		found = append(found, match[1])
	}
	if len(found) != want {
		return nil, fmt.Errorf("docs/clients.md has %d matches of %q under %q, want %d", len(found), pattern, heading, want)
	}
	return found, nil
}

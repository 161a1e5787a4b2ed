package db_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/test/kit/apps"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/postgres"
)

// appNodePort and balancerPort are those of the manual.
const appNodePort, balancerPort = "5000", "6000"

// appSite creates the applications' accounts on the primary, and describes the bed to them. Unlike
// the bed's own clients they have a password, which makes a difference to MySQL.
func (b *bed) appSite(kind, primary string) apps.Site {
	b.t.Helper()
	s := apps.Site{
		Kind: kind, VIP: lab.VIP.String(), Port: b.engine.port(), Balancer: balancerPort,
		User: "webshop", Password: "letmein", Database: "shop", Table: "shop.orders",
	}
	for _, node := range b.servers {
		n, _ := lab.NodeNamed(node)
		s.Members = append(s.Members, net.JoinHostPort(n.Addr.String(), appNodePort))
	}
	account := []string{"CREATE USER %s IDENTIFIED BY 'letmein'", "GRANT SELECT, INSERT ON shop.* TO %s"}
	if kind == "postgresql" {
		s.Database, account = "postgres", []string{"CREATE USER %s PASSWORD 'letmein' IN ROLE app"}
	}
	var statements []string
	for _, user := range s.Accounts() {
		for _, format := range account {
			statements = append(statements, fmt.Sprintf(format, user))
		}
	}
	_, err := b.do(primary, statements...)
	b.must(err)
	s.LongQuery = b.prepareLongQuery(primary)
	b.must(os.MkdirAll(b.file(appHost), 0o755))
	return s
}

// prepareLongQuery returns a query that waits for an hour on every primary. With MariaDB and MySQL it waits
// for a row that a prepared transaction has locked. No switchover waits for either of them.
func (b *bed) prepareLongQuery(primary string) string {
	b.t.Helper()
	if b.isPostgreSQL() {
		return "SELECT pg_sleep(3600)"
	}
	b.mustDo(primary, "CREATE TABLE shop.locked (id INT PRIMARY KEY) ENGINE=InnoDB",
		"XA START 'lock'", "INSERT INTO shop.locked VALUES (1)", "XA END 'lock'", "XA PREPARE 'lock'")
	const query = "SELECT id FROM shop.locked WHERE id = 1 LOCK IN SHARE MODE"
	if _, is := b.engine.(mySQL); !is {
		return query + " WAIT 3600"
	}
	for _, node := range b.servers {
		b.mustDo(node, "SET PERSIST innodb_lock_wait_timeout = 3600")
	}
	return query
}

func (b *bed) onAppHost(ctx context.Context, argv ...string) *exec.Cmd {
	return b.On(ctx, appHost, argv...)
}

// startApps runs an application on each driver of a route until the test ends.
func (b *bed) startApps(site apps.Site, route apps.Route) (all []*apps.App) {
	b.t.Helper()
	for _, driver := range route.Drivers(site.Kind) {
		app, err := site.Start(b.onAppHost, driver, route)
		b.must(err)
		b.t.Cleanup(func() {
			if err := app.Stop(); err != nil {
				b.t.Error(err)
			}
		})
		all = append(all, app)
	}
	return all
}

// awaitApps waits until all connections of the applications are in their roles.
func (b *bed) awaitApps(all []*apps.App) {
	b.t.Helper()
	for _, app := range all {
		err := b.awaited(fmt.Sprint(app, " is ready"), func() bool { b.must(app.Err()); return app.Ready() })
		if err != nil {
			b.t.Fatalf("%v; its last events:\n%s", err, lastEvents(app, app.Roles()...))
		}
	}
}

func lastEvents(app *apps.App, roles ...apps.Role) string {
	var text strings.Builder
	for _, role := range roles {
		events := slices.DeleteFunc(slices.Clone(app.Events()), func(e apps.Event) bool { return e.Role != role })
		for _, e := range events[max(0, len(events)-5):] {
			fmt.Fprintln(&text, e.At.Format("15:04:05.000"), e.Role, e.Outcome, e.Text)
		}
	}
	return text.String()
}

// startAppPool runs the manual's PgBouncer for a route until the test ends.
func (b *bed) startAppPool(site apps.Site, route apps.Route) {
	b.t.Helper()
	program, err := postgres.PgBouncer()
	need.Available(b.t, err)
	file := "pool" + route.PoolPort() + ".ini"
	config, passwords, err := site.PgBouncerConfig(route, private+"/"+file+".users")
	b.must(err)
	b.must(os.WriteFile(b.file(appHost, file), []byte(config), 0o644))
	b.must(os.WriteFile(b.file(appHost, file+".users"), []byte(passwords), 0o644))
	b.serveOnAppHost(route.PoolPort(), program, "--user", postgres.Owner(), private+"/"+file)
}

// runHAProxy runs a configuration that listens on balancerPort until the test ends.
func (b *bed) runHAProxy(config string) {
	b.t.Helper()
	program, err := postgres.HAProxy()
	need.Available(b.t, err)
	file := filepath.Join(b.t.TempDir(), "haproxy.cfg")
	b.must(os.WriteFile(file, []byte(config), 0o644))
	b.serveOnAppHost(balancerPort, program, "-db", "-n", "500", "-f", file)
}

func (b *bed) serveOnAppHost(port string, argv ...string) {
	b.t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	var output strings.Builder
	server := b.onAppHost(ctx, argv...)
	server.Stdout, server.Stderr = &output, &output
	b.must(server.Start())
	b.t.Cleanup(func() {
		stop()
		server.Wait()
		if log := output.String(); b.t.Failed() {
			b.t.Logf("the end of the output of %s on port %s:\n%s", filepath.Base(argv[0]), port, log[max(0, len(log)-2000):])
		}
	})
	b.await(argv[0]+" listens", func() bool {
		conn, err := b.Dial(ctx, appHost, "127.0.0.1:"+port)
		return err == nil && conn.Close() == nil
	})
}

// initOutput is what solevip init gives to the user.
type initOutput struct {
	config, haproxy string // the text of db1's solevip.yaml, and of haproxy.cfg
	libpqURL        string
}

// runInit runs solevip init for the bed's machines, with further flags such as --node-port.
func (b *bed) runInit(kind string, flags ...string) initOutput {
	b.t.Helper()
	nodes := map[bool][]string{}
	for _, n := range b.Machines() {
		nodes[n.Member] = append(nodes[n.Member], n.Name+"="+n.Addr.String())
	}
	args := []string{"init", "-o", "json", "--cluster", "lab", "--group", group, "--database", kind,
		"--protection", "lease", "--members", strings.Join(nodes[true], ",")}
	if arbiters := nodes[false]; arbiters != nil {
		args = append(args, "--arbiters", strings.Join(arbiters, ","))
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(b.t.Context(), solevip, append(args, flags...)...)
	cmd.Dir, cmd.Stderr = b.t.TempDir(), &stderr
	printed, err := cmd.Output()
	if err != nil {
		b.t.Fatalf("%v: %v\n%s", cmd, err, &stderr)
	}
	var result struct {
		URL string `json:"libpq_url"`
	}
	b.must(json.Unmarshal(printed, &result))
	config, err := os.ReadFile(filepath.Join(cmd.Dir, "lab/db1/solevip.yaml"))
	b.must(err)
	haproxy, _ := os.ReadFile(filepath.Join(cmd.Dir, "lab/haproxy.cfg")) // only a node port has one
	return initOutput{config: string(config), haproxy: string(haproxy), libpqURL: result.URL}
}

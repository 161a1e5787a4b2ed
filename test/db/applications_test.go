package db_test

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/apps"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

var playApplications = flag.Bool("db.clients", false, "run the manual's lines with real drivers through three faults")

// applicationFault moves the primary. Its bounds count from the VIP's return, and hold on all
// routes. Without help a connection would wait for its keepalives, which take 15 s in Go and hours
// elsewhere, and PgBouncer would wait 15 s after a refused login.
type applicationFault struct {
	name   string
	rounds int
	begin  func(b *bed, primary string)
	repair func(b *bed, primary string)
	// A connection must get an error or an acknowledgement within notice, and the latter within write.
	notice, write time.Duration
}

var applicationFaults = []applicationFault{
	{
		// A login that races with the shutdown shows only in some rounds.
		name: "switchover", rounds: 3, notice: 5 * time.Second, write: 8 * time.Second,
		begin:  func(b *bed, primary string) { b.switchover(lab.Other(primary)) },
		repair: func(*bed, string) {},
	},
	{
		name: "power cut", rounds: 1, notice: 8 * time.Second, write: 12 * time.Second,
		begin:  func(b *bed, primary string) { b.must(b.PowerOff(primary)) },
		repair: func(b *bed, primary string) { b.must(b.PowerOn(primary)) },
	},
	{
		name: "pulled cable", rounds: 1, notice: 8 * time.Second, write: 12 * time.Second,
		begin:  func(b *bed, primary string) { b.must(b.SetPorts(false, primary)) },
		repair: func(b *bed, primary string) { b.must(b.SetPorts(true, primary)) },
	},
}

// TestApplications runs each line of docs/clients.md against one cluster of each kind, which has
// both a VIP and a node port. No fence device is involved, so a primary without a cable keeps running.
func TestApplications(t *testing.T) {
	tier.Long(t)
	if !*playApplications {
		tier.Skip(t, tier.Elsewhere, "the part clients of make test-all plays it")
	}
	need.Available(t, apps.Available())
	if err := apps.Build(); err != nil {
		t.Fatal(err)
	}
	for _, o := range []options{{}, {mysql: true}, {postgresql: true}} {
		t.Run(o.kind(), func(t *testing.T) {
			o.protection = underLease
			by := &fromInit{kind: o.kind()}
			b := newMachines(t, by, o)
			b.must(by.pair(b))
			b.must(by.paired(b))
			all := b.startAllApps(b.appSite(o.kind(), b.primaryNode()), by.written)
			for _, fault := range applicationFaults {
				for range fault.rounds {
					b.playForApps(fault, all)
				}
			}
		})
	}
}

// fromInit is solevip with the configuration that init writes. Only the places of the certificates
// and of the server are the bed's.
type fromInit struct {
	builtIn
	kind    string
	written initOutput
}

func (m *fromInit) prepare(b *bed) error {
	m.written = b.runInit(m.kind, "--vip", lab.VIP.String()+"/24", "--interface", "eth0", "--node-port", appNodePort)
	labConfig, err := os.ReadFile(b.ConfigFile())
	if err != nil {
		return err
	}
	tls := regexp.MustCompile(`  tls:.*\n(    .*\n)*`)
	config := tls.ReplaceAllLiteralString(m.written.config, tls.FindString(string(labConfig)))
	before, after, found := strings.Cut(config, "database: "+m.kind)
	if !found {
		b.t.Fatalf("init wrote no database:\n%s", config)
	}
	server := "database: {" + b.engine.mapping() + ", control: " + private + "/server}"
	return os.WriteFile(b.ConfigFile(), []byte(before+server+after), 0o644)
}

// startAllApps starts every driver on every route that it has.
func (b *bed) startAllApps(site apps.Site, written initOutput) []*apps.App {
	b.runHAProxy(written.haproxy)
	routes := []apps.Route{apps.VIP, apps.HAProxy}
	if site.Kind == "postgresql" {
		line, err := site.Line(apps.Libpq, apps.HostList)
		b.must(err)
		_, inManual, _ := strings.Cut(line, "?")
		if _, printed, _ := strings.Cut(written.libpqURL, "?"); printed != inManual {
			b.t.Fatalf("init prints a URL with %q, but docs/clients.md has %q", printed, inManual)
		}
		b.startAppPool(site, apps.PgBouncer)
		b.startAppPool(site, apps.PgBouncerHAProxy)
		routes = append(routes, apps.HostList, apps.PgBouncer, apps.PgBouncerHAProxy)
	}
	var all []*apps.App
	for _, route := range routes {
		all = append(all, b.startApps(site, route)...)
	}
	return all
}

// playForApps keeps the previous primary away until every connection has written again, because its
// return would release the clients.
func (b *bed) playForApps(fault applicationFault, all []*apps.App) {
	b.awaitApps(all)
	primary := b.primaryNode()
	next := lab.Other(primary)
	b.from = now()
	fault.begin(b, primary)
	back := b.vipArrives(next)
	for _, app := range all {
		app.Wake()
	}
	deadline := back.Add(tier.Limit(fault.write) + ttl) // a late write still shows its figure
	recovered := true
	var figures strings.Builder
	for _, app := range all {
		fmt.Fprintf(&figures, "\n%-45v", app)
		for _, role := range app.Roles() {
			r, ok := b.awaitRecovery(app, role, back, deadline)
			if !ok {
				recovered = false
				fmt.Fprintf(&figures, "  %s hangs", role)
				b.t.Errorf("%s: %v, %s, does not write again:\n%s", fault.name, app, role, lastEvents(app, role))
				continue
			}
			fmt.Fprintf(&figures, "  %s %.2f/%.2f", role, r.Noticed.Seconds(), r.Wrote.Seconds())
			if r.Noticed > tier.Limit(fault.notice) || r.Wrote > tier.Limit(fault.write) {
				b.t.Errorf("%s: %v, %s: got an answer after %v and a write after %v, want at most %v and %v:\n%s",
					fault.name, app, role, r.Noticed, r.Wrote, fault.notice, fault.write, lastEvents(app, role))
			}
		}
	}
	b.t.Logf("%s: the VIP was back after %.2f s; seconds from then until an answer/a write:%s",
		fault.name, back.Sub(b.from).Seconds(), &figures)
	b.hasRowsOf(next, all)
	if !recovered {
		b.t.FailNow() // a connection that hangs can't take part in the next fault
	}
	fault.repair(b, primary)
	b.must(b.by.paired(b))
}

// vipArrives waits until a node has got the VIP since the fault, and returns when that happened.
func (b *bed) vipArrives(node string) (at time.Time) {
	b.t.Helper()
	b.await("the VIP is on "+node, func() bool {
		for _, span := range b.judge.Report(b.from, now()).Links {
			if span.Node == node {
				at = span.From
			}
		}
		return !at.IsZero()
	})
	return at
}

func (b *bed) awaitRecovery(app *apps.App, role apps.Role, back, deadline time.Time) (apps.Recovery, bool) {
	for ; ; time.Sleep(50 * time.Millisecond) {
		b.must(app.Err())
		if r, ok := app.Recovery(role, b.from, back); ok || now().After(deadline) {
			return r, ok
		}
	}
}

// hasRowsOf checks that a server has every row that was acknowledged to the applications.
func (b *bed) hasRowsOf(node string, all []*apps.App) {
	b.t.Helper()
	acked := map[*apps.App][]int64{}
	for _, app := range all {
		acked[app] = app.Acked()
	}
	have := b.rows(node)
	for app, ids := range acked {
		if lost := slices.DeleteFunc(ids, func(id int64) bool { return have[id] > 0 }); len(lost) > 0 {
			b.t.Errorf("%s lacks %d rows that were acknowledged to %v, such as %d", node, len(lost), app, lost[0])
		}
	}
}

package db_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/apps"
	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/test/kit/trial"
)

// BenchmarkClients measures how long applications on real drivers wait, under solevip and under
// Patroni. A missed goal fails nothing; a lost row does. docs/performance.md has the method.
func BenchmarkClients(b *testing.B) {
	need.Available(b, apps.Available())
	if err := apps.Build(); err != nil {
		b.Fatal(err)
	}
	r := newClientResults()
	for i, o := range []options{{}, {mysql: true}, {postgresql: true}} {
		parts := []clientPart{crashAtVIP, crashAtPort, clientSwitchover}
		if o.postgresql {
			parts = append(parts, clientPart{"connections", (*clientBed).connectionCost})
		}
		b.Run(o.kind(), func(b *testing.B) {
			r.play(b, databaseColumns[i], &fromInit{kind: o.kind()}, o, chooseParts(b, parts...))
		})
	}
	b.Run("patroni", r.playPatroni)
	if err := figures.Print(r.String(), os.Getenv("SOLEVIP_BENCH")); err != nil {
		b.Error(err)
	}
}

// clientPart is a sub-benchmark.
type clientPart struct {
	name    string
	measure func(*clientBed)
}

// A crash under Patroni takes over a minute, so its two routes share each one.
var (
	crashAtVIP  = clientPart{"vip", func(c *clientBed) { c.crashes(apps.VIP, apps.PgBouncer) }}
	crashAtPort = clientPart{"port", func(c *clientBed) { c.crashes(apps.HAProxy, apps.HostList) }}
	crashAtBoth = clientPart{"crash", func(c *clientBed) { c.crashes(apps.VIP, apps.PgBouncer, apps.HAProxy) }}

	clientSwitchover = clientPart{"switchover", func(c *clientBed) {
		c.switchovers(apps.VIP, apps.PgBouncer, apps.HAProxy, apps.PgBouncerHAProxy)
	}}
)

// chooseParts returns the parts that -bench selects. They are played afterwards, on one bed.
func chooseParts(b *testing.B, parts ...clientPart) (chosen []clientPart) {
	for _, part := range parts {
		b.Run(part.name, func(sub *testing.B) {
			chosen = append(chosen, part)
			tier.Skip(sub, tier.Elsewhere, "measured afterwards, with the other chosen parts")
		})
	}
	return chosen
}

// playPatroni runs both clusters side by side, because they mostly wait.
func (r *clientResults) playPatroni(b *testing.B) {
	if err := defaultPatroni.missing(); err != nil {
		fmt.Println("Patroni is left out:", err)
		return
	}
	var done sync.WaitGroup
	chosen := map[patroni][]clientPart{}
	b.Run("defaults", func(b *testing.B) { chosen[defaultPatroni] = chooseParts(b, clientSwitchover, crashAtBoth) })
	b.Run("tight", func(b *testing.B) { chosen[tightPatroni] = chooseParts(b, clientSwitchover, crashAtBoth) })
	for p, parts := range chosen {
		if len(parts) > 0 {
			r.versions = patroniVersions(b)
			done.Go(func() { r.play(b, p.name, p, options{postgresql: true}, parts) })
			time.Sleep(stagger)
		}
	}
	done.Wait()
}

// clientBed is a cluster without the usual load. HAProxy and PgBouncer run on the clients' machine.
type clientBed struct {
	*bed
	results *clientResults
	column  string
	site    apps.Site
	spread  time.Duration // see fault
}

// play measures parts on one bed. After a failure, the remaining parts get a new one.
func (r *clientResults) play(parent *testing.B, column string, by manager, o options, parts []clientPart) {
	o.measured = true
	for len(parts) > 0 {
		t := trial.New(parent, column, *stories)
		var c *clientBed
		ok := t.Run(func() { c = newClientBed(t, by, o) })
		if !ok {
			parts = nil
		}
		for ; ok && len(parts) > 0; parts = parts[1:] {
			c.results, c.column = r, column
			if ok = t.Run(func() { parts[0].measure(c) }); !ok {
				r.note(parts[0].name, column, "**failed**")
			}
		}
		t.End()
	}
}

func newClientBed(t testing.TB, by manager, o options) *clientBed {
	if _, ours := by.(*fromInit); ours {
		o.protection = underLease
	}
	b := newMachines(t, by, o)
	for _, dir := range b.OwnDirs {
		b.must(os.MkdirAll(b.Own(appHost, dir), 0o755))
	}
	b.must(by.pair(b))
	b.must(by.paired(b))
	c := &clientBed{bed: b, site: b.appSite(o.kind(), b.primaryNode())}
	switch by := by.(type) {
	case *fromInit:
		c.spread = ttl / 4
		b.runHAProxy(by.written.haproxy)
		if o.postgresql {
			c.checkURL(by.written.libpqURL)
		}
	case patroni:
		c.spread = time.Duration(by.loopWait) * time.Second
		b.runHAProxy(by.haproxy(b))
	}
	if o.postgresql {
		b.startAppPool(c.site, apps.PgBouncer)
		b.startAppPool(c.site, apps.PgBouncerHAProxy)
	}
	return c
}

// checkURL makes sure that libpq gets the timeouts that init prints.
func (c *clientBed) checkURL(printed string) {
	line, err := c.site.Line(apps.Libpq, apps.HostList)
	c.must(err)
	_, used, _ := strings.Cut(line, "?")
	if !strings.HasSuffix(printed, "?"+used) {
		c.t.Fatalf("init prints %s, but docs/clients.md has %s", printed, line)
	}
}

// haproxy returns the example that Patroni ships, with the bed's addresses. Tight Patroni gets
// checks that are as frequent as those of solevip's file.
func (p patroni) haproxy(b *bed) string {
	example, err := os.ReadFile(patroniRoot + "/usr/share/doc/patroni/examples/haproxy.cfg")
	b.must(err)
	config := string(example)
	replace := func(pattern, with string) {
		found := regexp.MustCompile(pattern).FindString(config)
		if found == "" {
			b.t.Fatalf("Patroni's haproxy.cfg has no %q", pattern)
		}
		config = strings.Replace(config, found, with, 1)
	}
	replace(`\*:5000`, "127.0.0.1:"+balancerPort)
	for _, node := range members {
		n, _ := lab.NodeNamed(node)
		replace(`postgresql_\S+ \S+ maxconn 100 check port \d+`,
			fmt.Sprintf("%s %s:5432 maxconn 100 check port 8008", node, n.Addr))
	}
	if p == tightPatroni {
		replace(`inter 3s fall 3 rise 2`, "inter 1s fastinter 100ms downinter 200ms fall 3 rise 1")
	}
	return config
}

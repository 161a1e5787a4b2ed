package db_test

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// byHand is a pair whose commits wait for the replica, set up once and left alone. It replicates
// over TLS, as solevip's pairs do.
type byHand struct{ keepalived }

func (byHand) String() string                              { return "semi-sync by hand" }
func (byHand) options(o *lab.Options, _ engine, _ options) { o.Program, o.Init = lab.Keepalived, nil }

func (byHand) settings(e engine) string {
	if _, is := e.(mySQL); is { // its commits are durable by default, and it makes its own certificate
		return `gtid_mode = ON
enforce_gtid_consistency = ON
plugin_load_add = semisync_source.so
plugin_load_add = semisync_replica.so
rpl_semi_sync_source_timeout = 4000000000`
	}
	if _, is := e.(postgreSQL); is {
		return e.promise() + "\nssl = on\nssl_cert_file = '/srv/db.crt'\nssl_key_file = '/srv/db.key'"
	}
	return e.promise()
}

// prepare has MySQL make a new identity for the second copy of the seed. Only PostgreSQL lacks a
// certificate.
func (byHand) prepare(b *bed) error {
	if !b.isPostgreSQL() {
		return os.RemoveAll(b.file(members[1], "data", "auto.cnf"))
	}
	cert, key := b.selfSigned("members", nil)
	for _, node := range b.servers {
		b.must(os.WriteFile(b.file(node, "db.crt"), []byte(cert), 0o644))
		b.must(os.WriteFile(b.file(node, "db.key"), []byte(key), 0o600))
		b.shell("", `chown --reference="$0" "$1"`, b.file(node, "data"), b.file(node, "db.key"))
	}
	return nil
}

// copyOverTLS returns the statements with which the replica connects, and never without TLS.
func copyOverTLS(b *bed) []string {
	statements := b.engine.say(copyByHand)
	switch {
	case b.isPostgreSQL(): // the server may not read the default sslcert, which is in root's HOME
		statements[0] = strings.Replace(statements[0], " user=", " sslmode=require sslcert=none user=", 1)
	case b.isMySQL():
		statements[0] += ", source_ssl = 1"
	default:
		statements[0] += ", master_ssl = 1, master_ssl_verify_server_cert = 0"
	}
	return statements
}

func (byHand) pair(b *bed) error {
	if err := b.startServers(); err != nil {
		return err
	}
	if !b.isPostgreSQL() {
		b.mustDo(members[0], "ALTER USER reader REQUIRE SSL")
	}
	b.mustDo(members[1], copyOverTLS(b)...)
	b.say(members[1], answer) // the replica must be there when commits begin to wait
	b.say(members[0], waitAndOpen)
	return nil
}

// TestPace compares how many commits a second a pair manages with solevip beside it and without.
// Both are measured in turns, as this machine has other things to do, too.
func TestPace(t *testing.T) {
	tier.Long(t)
	if !*all {
		tier.Skip(t, tier.Elsewhere, "a measurement, for make test-db")
	}
	with, without := newBed(t, builtIn{}, options{}), newBed(t, byHand{}, options{})
	const rounds = 15
	_, _, ratios := paces(with, without, clients, rounds, 2*time.Second)
	median := figures.Percentile(ratios, 50)
	addLine(fmt.Sprintf("commits per second, of those of the same pair without solevip: %.0f %% (median of %d rounds)", 100*median, rounds))
	if median < 0.5 {
		t.Errorf("%.0f %% of the commits", 100*median)
	}
}

// paces measures two pairs in turns. Each goes first in every second round.
func paces(with, without *bed, writers, rounds int, each time.Duration) (ours, theirs, ratios []float64) {
	with.load.end()
	without.load.end()
	order := []*bed{with, without}
	for range rounds {
		got := map[*bed]float64{}
		for _, b := range order {
			got[b] = b.pace(writers, each)
		}
		slices.Reverse(order)
		with.t.Logf("%.0f commits/s with solevip, %.0f without", got[with], got[without])
		ours, theirs, ratios = append(ours, got[with]), append(theirs, got[without]), append(ratios, got[with]/got[without])
	}
	return ours, theirs, ratios
}

// paceStatement is the write that is counted.
const paceStatement = "INSERT INTO orders VALUES (0)"

// pace is how many commits a second clients get who don't pause, through the virtual address. It
// returns when the partner has applied them, so that no backlog slows the next measurement.
func (b *bed) pace(writers int, d time.Duration) float64 {
	b.t.Helper()
	b.must(b.by.paired(b))
	db := b.throughAddress()
	defer db.Close()
	ctx, cancel := context.WithTimeout(b.t.Context(), patience)
	defer cancel()
	var conns []*sql.Conn
	for range writers {
		conn, err := db.Conn(ctx)
		b.must(err)
		defer conn.Close()
		conns = append(conns, conn)
	}
	var commits atomic.Int64
	var done sync.WaitGroup
	from := time.Now()
	for _, conn := range conns {
		done.Go(func() {
			for ; time.Since(from) < d; commits.Add(1) {
				if _, err := conn.ExecContext(ctx, paceStatement); err != nil {
					b.t.Errorf("pace: %v", err)
					return
				}
			}
		})
	}
	done.Wait()
	rate := float64(commits.Load()) / time.Since(from).Seconds()
	b.awaitApplied(b.primaryNode())
	return rate
}

// throughAddress are connections of the application to the virtual address.
func (b *bed) throughAddress() *sql.DB {
	return b.engine.open("app", func(ctx context.Context) (net.Conn, error) {
		return b.Dial(ctx, appHost, net.JoinHostPort(lab.VIP.String(), b.engine.port()))
	})
}

// awaitApplied writes a row, and waits until all members show it.
func (b *bed) awaitApplied(primary string) {
	b.t.Helper()
	id := beds.Add(1)
	_, err := b.do(primary, fmt.Sprintf("INSERT INTO shop.odd VALUES (%d)", id))
	b.must(err)
	for _, node := range b.servers {
		b.await(node+" has applied all", func() bool {
			_, err := b.do(node, fmt.Sprintf("SELECT id FROM shop.odd WHERE id = %d", id))
			return err == nil
		})
	}
}

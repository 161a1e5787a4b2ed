package db_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// pgBackRestSettings are the server's, in production.
const pgBackRestSettings = `
archive_mode = on
archive_command = '` + store + `/pgbackrest archive-push %p'
restore_command = '` + store + `/pgbackrest archive-get %f "%p"'`

// pgBackRestShared begins both of pgBackRest's files: that of the servers, and that of the machine
// which takes the backups. It reaches the members by TLS, so a power cut breaks a backup.
const pgBackRestShared = `[global]
repo1-path=%[1]s
repo1-bundle=y
compress-type=lz4
start-fast=y
io-timeout=10
archive-timeout=20
lock-path=/srv/run/pgbackrest
log-level-file=off
log-level-console=off
log-level-stderr=error
tls-server-address=0.0.0.0
tls-server-auth=backup=shop
tls-server-ca-file=%[1]s/cert.pem
tls-server-cert-file=%[1]s/cert.pem
tls-server-key-file=%[1]s/key.pem
[shop]
`

const pgBackRestServer = `pg%[1]d-path=/srv/data
pg%[1]d-socket-path=/srv/run
pg%[1]d-user=postgres
`

const pgBackRestRemote = `pg%[1]d-host=%[2]s
pg%[1]d-host-type=tls
pg%[1]d-host-config=%[3]s/server.conf
pg%[1]d-host-ca-file=%[3]s/cert.pem
pg%[1]d-host-cert-file=%[3]s/cert.pem
pg%[1]d-host-key-file=%[3]s/key.pem
`

// pgBackRest implements [backupTools].
type pgBackRest struct {
	program string
	turn    chan struct{} // one backup of a stanza runs at a time
}

func (postgreSQL) backupTools() backupTools { return &pgBackRest{turn: make(chan struct{}, 1)} }

// command runs it as the server's user, with one of its files.
func (r *pgBackRest) command(b *bed, file string, args ...string) []string {
	owner := postgres.Owner()
	return append([]string{"setpriv", "--reuid=" + owner, "--regid=" + owner, "--init-groups", r.program, "--config=" + filepath.Join(b.production.dir, file)}, args...)
}

func (r *pgBackRest) setUp(b *bed) {
	b.t.Helper()
	var err error
	r.program, err = postgres.PgBackRest()
	b.must(err)
	dir := b.production.dir
	shared := fmt.Sprintf(pgBackRestShared, dir)
	remote, hosts := shared, []string(nil)
	for i, node := range b.servers {
		n, _ := lab.NodeNamed(node)
		remote += fmt.Sprintf(pgBackRestServer, i+1) + fmt.Sprintf(pgBackRestRemote, i+1, n.Addr, dir)
		hosts = append(hosts, n.Addr.String())
	}
	cert, key := b.selfSigned("backup", hosts)
	for name, text := range map[string]string{
		"server.conf": shared + fmt.Sprintf(pgBackRestServer, 1), "backup.conf": remote, "cert.pem": cert, "key.pem": key,
		"pgbackrest": fmt.Sprintf("#!/bin/sh\nexec %s --config=%s/server.conf --stanza=shop \"$@\"\n", r.program, dir),
	} {
		b.must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	b.must(exec.Command("chown", "-R", postgres.Owner()+":", dir).Run())
	b.must(exec.Command("install", "-d", "-o", postgres.Owner(), b.file(appHost, "run")).Run())
	err = b.runTool(b.t.Context(), members[0], r.command(b, "server.conf", "--stanza=shop", "--no-online", "stanza-create")...)
	if err != nil && strings.Contains(err.Error(), "unexpected control version") {
		tier.Skip(b.t, tier.Inapplicable, "this pgBackRest is older than this PostgreSQL")
	}
	b.must(err)
}

// selfSigned makes a certificate that is its own authority, for clients and servers alike.
func (b *bed) selfSigned(name string, hosts []string) (cert, key string) {
	b.t.Helper()
	secret, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	b.must(err)
	// Before 2.54 pgBackRest looks for an address among the names.
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: hosts, NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true}
	for _, n := range b.Machines() {
		template.IPAddresses = append(template.IPAddresses, n.Addr.AsSlice())
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, secret.Public(), secret)
	b.must(err)
	plain, err := x509.MarshalPKCS8PrivateKey(secret)
	b.must(err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: plain}))
}

func (r *pgBackRest) start(b *bed) {
	for _, node := range b.servers {
		b.production.repeat("pgBackRest's server on "+node, retryPause, func(ctx context.Context) error {
			if !b.Powered(node) {
				return nil
			}
			return b.runTool(ctx, node, r.command(b, "server.conf", "server")...)
		})
	}
}

// backUp leaves it to pgBackRest to find the primary or a standby.
func (r *pgBackRest) backUp(ctx context.Context, b *bed, _ string, onPrimary, base bool) error {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	args := []string{"--stanza=shop", "--type=" + map[bool]string{true: "full", false: "diff"}[base], "--no-expire-auto", "backup"}
	if !onPrimary {
		args = append(args, "--backup-standby")
	}
	return b.runTool(ctx, appHost, r.command(b, "backup.conf", args...)...)
}

// restore starts a standby that reads the archive, and has none of solevip's settings.
func (r *pgBackRest) restore(b *bed, host string) {
	b.t.Helper()
	full, err := filepath.Glob(filepath.Join(b.production.dir, "backup/shop/*F/backup.manifest"))
	b.must(err)
	b.must(exec.Command("install", "-d", "-m", "700", "-o", postgres.Owner(), b.file(host, "data"), b.file(host, "run")).Run())
	b.must(b.runTool(b.t.Context(), host, r.command(b, "server.conf", "--stanza=shop", "--type=standby", "--set="+filepath.Base(filepath.Dir(slices.Max(full))), "restore")...))
	b.must(os.WriteFile(b.file(host, "data", "postgresql.auto.conf"), []byte("wal_retrieve_retry_interval = 500ms\n"), 0o600))
	b.startRestored(host, b.engine)
}

func (*pgBackRest) follow(b *bed, host string) {
	b.insist(host, postgreSQL{}.copyFrom(lab.VIP, "further"))
}

func (*pgBackRest) saysAhead(b *bed, host string) bool {
	log, _ := os.ReadFile(b.file(host, b.engine.logFile()))
	return strings.Contains(string(log), "forked off current database system timeline")
}

func (*pgBackRest) flush(b *bed, primary string) {
	b.t.Helper()
	b.archives(primary, b.say(primary, rotateLog))
}

func (*pgBackRest) replay(*bed, string) {} // a standby reads the archive by itself

// archives waits until PostgreSQL has archived a file of its log.
func (b *bed) archives(node, file string) {
	b.t.Helper()
	b.await(file+" is archived", func() bool {
		_, err := os.Stat(b.file(node, "data/pg_wal/archive_status", file+".done"))
		if err == nil {
			return true
		}
		last, _ := b.do(node, "SELECT last_archived_wal FROM pg_stat_archiver") // a checkpoint removes the mark
		return last >= file
	})
}

// startRestored starts a server on the data that a machine got from a backup.
func (b *bed) startRestored(host string, e engine) {
	b.t.Helper()
	b.must(e.furnish(b.file(host), lab.Node{Name: host, Priority: 1000 + int(beds.Add(1))}))
	start := []string{private + "/server", "start"}
	if _, portTaken := b.by.(behindHAProxy); portTaken && !b.isPostgreSQL() { // which only warns of that
		start = append(start, e.aloneOptions()...)
	}
	_, err := b.RunOn(b.t.Context(), host, start...)
	b.must(err)
	b.must(b.up(host))
}

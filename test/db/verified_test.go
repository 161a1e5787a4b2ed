package db_test

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database/servercert"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/companyca"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestReplicasVerifyThePrimary plays on MariaDB and MySQL without replication_tls.
func TestReplicasVerifyThePrimary(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, 0, withBinaryLog, builtIn{}, scenario{name: "impostors", befall: impostorsGetNoLogin})
	playOn(t, withBinaryLog, 0, builtIn{}, scenario{name: "certificates change", befall: certificatesChange})
	playOn(t, onMariaDB, 0, builtIn{}, scenario{name: "blocked", o: options{names: true}, befall: blockIsLifted})
	playOn(t, onMySQL, 0, builtIn{}, scenario{name: "ten years pass", befall: generatedCertificateEnds})
	playOn(t, withBinaryLog, 0, builtIn{}, scenario{name: "third member", o: options{third: true},
		befall: func(b *bed, primary, _ string) {
			b.switchover("db3")
			b.verifies(primary, "db3")
			b.refusesImpostor(primary, "db3", nil)
		}})
}

func impostorsGetNoLogin(b *bed, primary, standby string) {
	b.verifies(standby, primary)
	if b.logsIn(standby, primary, b.password(primary), false) {
		b.t.Error("the replication account works without TLS")
	}
	// These are the settings of release 0.5.0.
	old := []string{
		"STOP SLAVE", "CHANGE MASTER TO MASTER_SSL_CA = '', MASTER_SSL_VERIFY_SERVER_CERT = 0", "START SLAVE",
	}
	if b.isMySQL() {
		old = []string{"STOP REPLICA", "CHANGE REPLICATION SOURCE TO SOURCE_SSL_CA = ''", "START REPLICA"}
	}
	b.insist(standby, old)
	b.verifies(standby, primary)
	b.refusesImpostor(standby, primary, nil)
	b.switchover(standby)
	b.verifies(primary, standby)
	n, _ := lab.NodeNamed(standby)
	other, err := servercert.New([]netip.Addr{n.Addr})
	b.must(err)
	b.refusesImpostor(primary, standby, &other)
}

func certificatesChange(b *bed, primary, standby string) {
	n, _ := lab.NodeNamed(primary)
	ca := companyca.New(b.t)
	var own, other servercert.Pair
	own.Cert, own.Key = ca.Issue("db.example.net", n.Addr)
	other.Cert, other.Key = ca.Issue("other.example.net")
	b.installCertificate(primary, own, slices.Concat(ca.Root, ca.Intermediate)) // MariaDB has no ssl_ca
	b.reconnectsReplicas(primary)
	b.verifies(standby, primary)
	b.refusesImpostor(standby, primary, &other)

	own.Cert, own.Key = ca.Issue("db.example.net")
	b.installCertificate(primary, own, slices.Concat(ca.Root, ca.Intermediate))
	b.reconnectsReplicas(primary)
	if b.refusesImpostor(standby, primary, &other); !b.isMySQL() {
		b.tells(standby, "add IP:"+n.Addr.String())
	}

	ends := time.Now().Add(10 * time.Second)
	own = b.signedUntil("db.example.net", ends, n.Addr)
	b.installCertificate(primary, own, own.Cert)
	b.reconnectsReplicas(primary)
	time.Sleep(time.Until(ends.Add(time.Second)))
	b.reconnectsReplicas(primary)
	b.tells(standby, "has expired")
	if text, _ := os.ReadFile(b.certificateFile(primary, "ssl_cert")); !slices.Equal(text, own.Cert) {
		b.t.Error("the operator's certificate was changed")
	}
}

// blockIsLifted lets a replica refuse a new certificate until the primary blocks its host.
func blockIsLifted(b *bed, primary, standby string) {
	n, _ := lab.NodeNamed(primary)
	b.verifies(standby, primary)
	b.mustDo(primary, "SET GLOBAL max_connect_errors = 2")
	b.shell(standby, `nft "table ip test { chain out { type filter hook output priority 0; $0; }; }"`,
		"tcp dport 7421 reject")
	pair := b.signedUntil("db.example.net", time.Now().AddDate(1, 0, 0), n.Addr)
	b.installCertificate(primary, pair, pair.Cert)
	b.killMembersSessions(primary)
	b.tells(standby, "is blocked")
	b.shell(standby, "nft delete table ip test")
	b.verifies(standby, primary)
}

func generatedCertificateEnds(b *bed, primary, standby string) {
	const name = "MySQL_Server_8.0.0_Auto_Generated_%s_Certificate"
	ends := time.Now().Add(5 * time.Minute)
	ca := b.signedUntil(fmt.Sprintf(name, "CA"), ends)
	b.installCertificate(primary, b.issueUntil(&ca, fmt.Sprintf(name, "Server"), ends), ca.Cert)
	b.answers(primary, `SELECT variable_value LIKE '% 9999 GMT' FROM performance_schema.global_status
		WHERE variable_name = 'Ssl_server_not_after'`, "1")
	b.reconnectsReplicas(primary)
	b.verifies(standby, primary)
	b.refusesImpostor(standby, primary, &ca)
}

// verifies waits until a replica is connected with a CA, and no node has a doubt.
func (b *bed) verifies(replica, primary string) {
	b.t.Helper()
	b.await(replica+" verifies "+primary, func() bool {
		status := b.receiverStatus(replica)
		out, _ := b.ask(replica, "db", "status", "-o=json")
		hasCA := filepath.Base(status["ssl_ca_file"]) == "solevip-trust-"+primary+".pem"
		return status["io_running"] == "Yes" && hasCA &&
			!strings.Contains(out, string(problem.ReplicationUnprotected))
	})
	b.answers(primary, "SELECT MIN(ssl_type = 'ANY') FROM mysql.user WHERE user LIKE 'solevip%'", "1")
	b.awaitStandbyAgain(primary)
}

// receiverStatus returns the replica's status, without the first word of each column's name.
func (b *bed) receiverStatus(node string) map[string]string {
	db, status := b.local(node), map[string]string{}
	defer db.Close()
	rows, err := db.QueryContext(b.t.Context(), "SHOW REPLICA STATUS")
	if err != nil {
		return nil
	}
	defer rows.Close()
	names, _ := rows.Columns()
	values := make([]any, len(names))
	for i := range values {
		values[i] = new([]byte)
	}
	if rows.Next() && rows.Scan(values...) == nil {
		for i, name := range names {
			_, rest, _ := strings.Cut(strings.ToLower(name), "_")
			status[rest] = string(*values[i].(*[]byte))
		}
	}
	return status
}

func (b *bed) killMembersSessions(primary string) {
	const list = `SELECT COALESCE(GROUP_CONCAT(id), '') FROM information_schema.processlist
		WHERE user LIKE 'solevip%'`
	for id := range strings.SplitSeq(b.mustDo(primary, list), ",") {
		_, _ = b.do(primary, "KILL "+id) // it may have ended
	}
}

func (b *bed) reconnectsReplicas(primary string) {
	b.t.Helper()
	b.killMembersSessions(primary)
	b.awaitStandbyAgain(primary)
}

func (b *bed) certificateFile(node, variable string) string {
	path := b.mustDo(node, "SELECT @@"+variable)
	if inside, is := strings.CutPrefix(path, private); is {
		return b.file(node, inside)
	}
	return b.file(node, "data", path)
}

// installCertificate overwrites the files of a running server, as an operator does.
func (b *bed) installCertificate(node string, pair servercert.Pair, ca []byte) {
	b.must(os.WriteFile(b.certificateFile(node, "ssl_cert"), pair.Cert, 0o644))
	b.must(os.WriteFile(b.certificateFile(node, "ssl_key"), pair.Key, 0o600))
	if b.isMySQL() {
		b.must(os.WriteFile(b.certificateFile(node, "ssl_ca"), ca, 0o644))
	}
	b.mustDo(node, reloadTLS(b))
}

func (b *bed) signedUntil(name string, end time.Time, addresses ...netip.Addr) servercert.Pair {
	return b.issueUntil(nil, name, end, addresses...)
}

// issueUntil makes a self-signed certificate if there is no issuer.
func (b *bed) issueUntil(issuer *servercert.Pair, name string, end time.Time, addresses ...netip.Addr) servercert.Pair {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	b.must(err)
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: end,
		BasicConstraintsValid: true, IsCA: issuer == nil}
	for _, at := range addresses {
		c.IPAddresses = append(c.IPAddresses, at.AsSlice())
	}
	signer := tls.Certificate{Leaf: c, PrivateKey: key}
	if issuer != nil {
		signer, err = tls.X509KeyPair(issuer.Cert, issuer.Key)
		b.must(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, c, signer.Leaf, key.Public(), signer.PrivateKey)
	b.must(err)
	keyText := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	return servercert.Pair{Cert: servercert.Encode(der), Key: keyText}
}

// refusesImpostor leads a replica's machine to another server, with a certificate or without TLS.
func (b *bed) refusesImpostor(replica, primary string, pair *servercert.Pair) {
	b.t.Helper()
	var fake impostor
	if pair != nil {
		c, err := tls.X509KeyPair(pair.Cert, pair.Key)
		b.must(err)
		fake.tls = &tls.Config{Certificates: []tls.Certificate{c}}
	}
	n, _ := lab.NodeNamed(primary)
	arbiter, _ := lab.NodeNamed("arb")
	on, err := b.Listen("arb", arbiter.Addr.String()+":0")
	b.must(err)
	var served sync.WaitGroup
	served.Go(func() {
		for conn, err := on.Accept(); err == nil; conn, err = on.Accept() {
			served.Go(func() { fake.serve(conn) })
		}
	})
	defer served.Wait()
	defer on.Close()
	b.shell(replica, `nft "table ip test { chain out { type nat hook output priority -100; $0; }; }"`,
		fmt.Sprintf("ip daddr %s tcp dport %s dnat to %s", n.Addr, b.engine.port(), on.Addr()))
	b.await("the replica's server and its daemon refuse the impostor", func() bool {
		b.killMembersSessions(primary)
		out, _ := b.ask(replica, "db", "status", "-o=json")
		return fake.logins.Load() > 0 || b.receiverStatus(replica)["io_errno"] == "2026" &&
			strings.Contains(out, "doesn't show the certificate that its node reports")
	})
	b.shell(replica, "nft flush table ip test") // without the chain, a handshake under way would hang
	if logins := fake.logins.Load(); logins > 0 {
		b.t.Errorf("the impostor got %d logins", logins)
	}
	b.awaitStandbyAgain(primary)
}

// impostor greets like a server, and counts the clients that go on to log in.
type impostor struct {
	tls    *tls.Config
	logins atomic.Int32
}

func (i *impostor) serve(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	const requestSize = 32 // of the request for TLS; a login is longer
	flags := []byte{0xff, 0xf7}
	if i.tls != nil {
		flags[1] |= 0x08
	}
	greeting := slices.Concat([]byte("\x0a8.4.0\x00\x01\x00\x00\x0012345678\x00"), flags,
		[]byte("\x2d\x02\x00\x08\x00\x15"), make([]byte, 10), []byte("123456789012\x00mysql_native_password\x00"))
	_, _ = conn.Write(append([]byte{byte(len(greeting)), 0, 0, 0}, greeting...)) // the next read fails too
	read := func(from io.Reader) int64 {
		var head [4]byte
		_, _ = io.ReadFull(from, head[:]) // a client that has left sends nothing
		n, _ := io.CopyN(io.Discard, from, int64(head[0])|int64(head[1])<<8)
		return n
	}
	size := read(conn)
	if size == requestSize && i.tls != nil {
		size = read(tls.Server(conn, i.tls))
	}
	if size > requestSize {
		i.logins.Add(1)
	}
}

// TestTheImpostorCountsLogins proves that the scenarios above can fail.
func TestTheImpostorCountsLogins(t *testing.T) {
	pair, err := servercert.New(nil)
	c, err2 := tls.X509KeyPair(pair.Cert, pair.Key)
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	for _, fake := range []*impostor{{}, {tls: &tls.Config{Certificates: []tls.Certificate{c}}}} {
		var served sync.WaitGroup
		config := mysql.NewConfig()
		config.User, config.Passwd, config.TLSConfig, config.Logger = "user", "secret", "preferred", &mysql.NopLogger{}
		config.DialFunc = func(context.Context, string, string) (net.Conn, error) {
			here, there := net.Pipe()
			served.Go(func() { fake.serve(there) })
			return here, nil
		}
		connector, err := mysql.NewConnector(config)
		if err != nil {
			t.Fatal(err)
		}
		_, err = connector.Connect(t.Context())
		if served.Wait(); fake.logins.Load() != 1 {
			t.Errorf("a client that verifies nothing was not counted: %v", err)
		}
	}
}

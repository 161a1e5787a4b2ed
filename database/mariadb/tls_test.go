package mariadb

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/test/kit/companyca"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestEncryptedReplication: where the servers have certificates, nothing between them goes in the
// clear.
func TestEncryptedReplication(t *testing.T) {
	tier.Lab(t)
	dir := t.TempDir()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	now := time.Now()
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: now.Add(-time.Hour), NotAfter: now.Add(time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	must(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	must(t, os.WriteFile(dir+"/cert.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600))
	must(t, os.WriteFile(dir+"/key.pem", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))

	a, b := newServers(t, "--ssl-cert="+dir+"/cert.pem", "--ssl-key="+dir+"/key.pem")
	a.do("ALTER USER " + mysqlbase.Account + "@'%' REQUIRE SSL")
	must(t, a.EnableSync(a.ctx(), b.peer))
	b.do("STOP SLAVE", "RESET SLAVE ALL")
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
}

// Since 11.4 a replica checks by default that a certificate from a trusted CA names the address.
func TestAReplicaNoLongerVerifiesWhatNobodyAskedFor(t *testing.T) {
	tier.Lab(t)
	dir := t.TempDir()
	chain, key := companyca.New(t).Issue("db.example.net")
	must(t, errors.Join(os.WriteFile(dir+"/cert.pem", chain, 0o600), os.WriteFile(dir+"/key.pem", key, 0o600)))
	a, b := newPair(t, "--ssl-cert="+dir+"/cert.pem", "--ssl-key="+dir+"/key.pem")
	b.do("STOP SLAVE", "CHANGE MASTER TO MASTER_SSL_VERIFY_SERVER_CERT = 1, MASTER_SSL_CA = '"+dir+"/cert.pem'", "START SLAVE")
	b.await("the certificate is refused", func() bool { return strings.Contains(text(b.check()), "SSL") })
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
}

// Since 11.4 the password proves a server's automatic certificate.
func TestAReplicaVerifiesAnAutomaticCertificate(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	if a.get("SELECT @@have_ssl") != "YES" {
		tier.Skip(t, tier.Inapplicable, "this release makes no certificate")
	}
	verifies := func(n *node) {
		t.Helper()
		row, err := mysqlbase.Once(n.ctx(), n.host.Session, "SHOW SLAVE STATUS")
		if err != nil || row["master_ssl_verify_server_cert"] != "Yes" || row["slave_io_running"] != "Yes" {
			t.Errorf("%v: %v", row, err)
		}
	}
	verifies(b)
	must(t, a.Demote(a.ctx(), false))
	_, err := b.CatchUp(b.ctx())
	must(t, errors.Join(err, b.Promote(b.ctx(), false), a.Follow(a.ctx(), b.peer, true)))
	verifies(a)
}

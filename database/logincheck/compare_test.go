package logincheck

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/need"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

const vip = "10.0.0.100"

type party struct {
	*x509.Certificate
	key ed25519.PrivateKey
}

// sign makes a certificate, or a self-signed one if the issuer is the zero value.
func (issuer party) sign(name string, change func(*x509.Certificate)) party {
	public, key, _ := ed25519.GenerateKey(nil)
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: now.AddDate(1, 0, 0)}
	if change(c); issuer.key == nil {
		issuer = party{c, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, c, issuer.Certificate, public, issuer.key)
	if err != nil {
		panic(err)
	}
	return party{parseAll([][]byte{der})[0], key}
}

func (issuer party) ca(name string) party {
	return issuer.sign(name, func(c *x509.Certificate) { c.IsCA, c.BasicConstraintsValid = true, true })
}

func (issuer party) server(names ...string) party {
	return issuer.sign("A Server", func(c *x509.Certificate) {
		for _, name := range names {
			if ip := net.ParseIP(name); ip != nil {
				c.IPAddresses = append(c.IPAddresses, ip)
			} else {
				c.DNSNames = append(c.DNSNames, name)
			}
		}
	})
}

func file(path string, content ...party) File {
	f := File{Path: path, Valid: true, Replaceable: true}
	for _, c := range content {
		f.Certificates = append(f.Certificates, c.Raw)
	}
	return f
}

func serving(served ...party) Facts {
	f := Facts{Cert: file("/d/s.crt", served...), Key: file("/d/s.key"), NewCert: "/d/s.crt", NewKey: "/d/s.key",
		Owner: "db", Load: "load", Reload: "reload", Restart: "restart"}
	f.Chain = f.Cert.Certificates
	return f
}

func (f Facts) with(change func(*Facts)) Facts {
	change(&f)
	return f
}

func pair(db1, db2 Facts) Group {
	return Group{Name: "orders", Primary: "db1", VIPs: []netip.Addr{netip.MustParseAddr(vip)},
		Members: []Member{{"db2", "10.0.0.2", db2}, {"db1", "10.0.0.1", db1}}}
}

func TestWhatLocksClientsOut(t *testing.T) {
	var self party
	root, namesake := self.ca("Company"), self.ca("Company")
	east, west := root.ca("East"), root.ca("West")
	one, two, oil := serving(root.server("db1")), serving(root.server("db2")), serving(self.server("db1"))
	generated := func() Facts { // as MySQL's: no names and no key identifiers
		ca := self.sign("Generated", func(*x509.Certificate) {})
		f := serving(ca.server(), ca)
		f.CA, f.IgnoreCA, f.VerifiesItself = file("/d/ca.pem", ca), true, true
		return f
	}
	ephemeral := func() Facts { return serving(self.server()).with(func(f *Facts) { f.Ephemeral = true }) }
	expired := root.sign("db2", func(c *x509.Certificate) { c.NotAfter = now.AddDate(0, 0, -1) })
	trusting := func(ca party, ignored bool) func(*Facts) {
		return func(f *Facts) { f.CA, f.IgnoreCA = file("/d/ca.pem", ca), ignored }
	}
	rsa := func(key string) Facts {
		return serving().with(func(f *Facts) { f.RSAKeys = []RSAKey{{key, file("/d/pub.pem"), file("/d/priv.pem")}} })
	}
	named := func(names ...string) Facts { return serving(root.server(names...)) }
	for _, row := range []struct {
		name     string
		db1, db2 Facts
		want     []string // the node, and parts of the only warning
	}{
		{"no TLS anywhere", serving(), serving(), nil},
		{"one company CA", one, two, nil},
		{"one self-signed certificate", oil, oil, nil},
		{"MariaDB's temporary certificates", ephemeral(), ephemeral(), nil},
		{"two intermediates of one root", serving(east.server("db1"), east),
			serving(west.server("db2"), root, west), nil},
		{"TLS off on the standby", one, serving(),
			[]string{"db2", "require TLS", "root@10.0.0.1 'runuser -u db -- sed -n /-BEGIN/,/-END/p /d/s.key'",
				"&& load"}},
		{"a company's certificate that isn't in use", one, two.with(func(f *Facts) { f.Chain = nil }),
			[]string{"db2", "require TLS", "turn TLS on"}},
		{"new files in root's directory", oil, serving().with(func(f *Facts) { f.NewNeedsRoot = true }),
			[]string{"db2", "| install --backup=t -o db -m 600 /dev/stdin /d/s.key"}},
		{"TLS off on the primary", serving(), two, []string{"db1", "require TLS", "root@10.0.0.2"}},
		{"one temporary certificate", one, ephemeral(), []string{"db2", "temporary", "install"}},
		{"snakeoil", oil, serving(self.server("db2")),
			[]string{"db2", "another CA", "verify the name db2", "-m 600 /dev/stdin /d/s.key"}},
		{"snakeoil on the primary", oil, two, []string{"db1", "first make the clients trust", "-- openssl req"}},
		{"generated CAs of one name", generated(), generated(), []string{"db2", "another CA", "/dev/stdin /d/ca.pem"}},
		{"MySQL would refuse a copy without its CA", one, generated(), []string{"db2", "another CA", addCA}},
		{"company CAs of one name", one, serving(namesake.server("db2")), []string{"db2", "another CA", "openssl req"}},
		{"an intermediate isn't sent", serving(east.server("db1"), east), serving(east.server("db2")),
			[]string{"db2", "CN=East", "-m 644 /dev/stdin /d/s.crt"}},
		{"an intermediate for a shared file", serving(east.server("db1"), east),
			serving(east.server("db2")).with(func(f *Facts) { f.Cert.Replaceable = false }),
			[]string{"db2", "append that certificate to /d/s.crt"}},
		{"the primary sends none", serving(east.server("db1")), serving(east.server("db2"), east),
			[]string{"db1", "CN=East"}},
		{"a certificate that other programs share", oil.with(func(f *Facts) { f.Cert.Path = "/etc/ssl/oil.pem" }), two,
			[]string{"db1", "save that as a new file"}},
		{"expired", one, serving(expired), []string{"db2", "to 2029-12-31", "subjectAltName=DNS:db2"}},
		{"a file that isn't loaded", oil, serving(self.server()).with(func(f *Facts) { f.Cert = oil.Cert }),
			[]string{"db2", "not loaded", "reload"}},
		{"a key that can't be read", oil.with(func(f *Facts) { f.Key.Valid = false }), serving(),
			[]string{"db2", "can't be read"}},
		{"an encrypted key", oil.with(func(f *Facts) { f.Key.Encrypted = true }), serving(),
			[]string{"db2", "encrypted"}},
		{"a failed handshake", one, Facts{HandshakeError: "EOF"}, []string{"db2", "not compared: EOF"}},
		{"the VIP in one", named("db1", vip), two, []string{"db2", "lacks " + vip, "DNS:db2,IP:" + vip}},
		{"a shared name in one", one, named("db2.example", "Orders.example"), []string{"db1", "lacks orders.example"}},
		{"own names and addresses", named("db1.example", "db1-backup", "10.0.0.1", "localhost"),
			named("db2.example", "10.0.0.2"), nil},
		{"own names that aren't the nodes'", named("ant.example", vip), named("bee.example", vip), nil},
		{"a wildcard covers a name", named("*.example", "orders.example"), named("*.example"), nil},
		{"other CAs for clients", one.with(trusting(root, false)), two.with(trusting(namesake, false)),
			[]string{"db2", "trusts other CAs", "&& reload"}},
		{"other CAs that nobody uses", one.with(trusting(east, true)), two.with(trusting(west, true)), nil},
		{"one RSA key", rsa("a"), rsa("a"), nil},
		{"two RSA keys", rsa("a"), rsa("b"), []string{"db2", "RSA", "-m 600 /dev/stdin /d/priv.pem", "&& restart"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			got := pair(row.db1, row.db2).Compare(now)
			if len(got) != min(len(row.want), 1) {
				t.Fatalf("got %+v", got)
			}
			for _, w := range got {
				lacks := func(part string) bool { return !strings.Contains(w.What+w.Remedy+w.Command, part) }
				if w.Node != row.want[0] || slices.ContainsFunc(row.want[1:], lacks) {
					t.Errorf("want %q, got %+v", row.want, w)
				}
			}
		})
	}
}

func TestAMemberThatDoesNotAnswerIsNoDifference(t *testing.T) {
	g := pair(serving(party{}.server("db1")), serving())
	for _, m := range g.Members {
		if g.Members = []Member{m}; g.Compare(now) != nil {
			t.Errorf("%s alone: %+v", m.Node, g.Compare(now))
		}
	}
}

func TestNoStandbyIsTheModelWhileThePrimaryIsUnknown(t *testing.T) {
	standbys := []Member{{"db2", "", serving(party{}.server("db2"))}, {"db3", "", serving(party{}.server("db3"))}}
	for _, primary := range [][]Member{nil, {{"db1", "", Facts{HandshakeError: "EOF"}}}} {
		got := Group{Primary: "db1", Members: slices.Concat(standbys, primary)}.Compare(now)
		if len(got) != 1 || got[0].Code != problem.NotChecked || got[0].Command != "" {
			t.Errorf("got %+v", got)
		}
	}
}

func TestNoCopyStopsVerifiedReplication(t *testing.T) {
	g := pair(serving(party{}.server("10.0.0.1")), serving(party{}.server("10.0.0.2")))
	g.ReplicationVerifies = true
	if got := g.Compare(now); len(got) != 1 || !strings.HasPrefix(got[0].Command, "runuser -u db -- openssl req") {
		t.Errorf("got %+v", got)
	}
}

func TestANameThatResolvesToTheMachineIsItsOwn(t *testing.T) {
	f := serving(party{}.server("ant.example", "orders.example", "unknown.example"))
	dns := map[string][]netip.Addr{
		"ant.example": {netip.MustParseAddr("10.0.0.1")}, "orders.example": {netip.MustParseAddr(vip)},
	}
	f.FindOwnNames(t.Context(), "Host", func(a netip.Addr) bool { return a.String() != vip },
		func(_ context.Context, _, name string) ([]netip.Addr, error) { return dns[name], nil })
	if !slices.Equal(f.OwnNames, []string{"host", "ant.example"}) {
		t.Errorf("got %q", f.OwnNames)
	}
}

// Shell functions stand in for the network and for the change of user.
func TestPastedCommandsChangeAllFilesOrNone(t *testing.T) {
	if _, err := os.Stat("/proc/self"); err != nil {
		need.Missing(t, "the commands are for Linux")
	}
	dir := filepath.Join(t.TempDir(), "it's $a dir")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	key := func(name string) string { return "-----BEGIN KEY-----\n" + name + "\n-----END KEY-----\n" }
	stored := func(name string, served ...party) Facts {
		f, text := serving(served...), []byte{}
		for _, c := range served {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
		}
		f.Cert.Path, f.Key.Path = filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")
		f.NewCert, f.NewKey, f.Load, f.Reload = f.Cert.Path, f.Key.Path, "true", "true"
		var err error
		f.Owner, err = DataDir(dir).Owner()
		err = errors.Join(err, os.WriteFile(f.Cert.Path, text, 0o644))
		if err := errors.Join(err, os.WriteFile(f.Key.Path, []byte(key(name)+"\x00"), 0o600)); err != nil {
			t.Fatal(err)
		}
		return f
	}
	paste := func(w Warning) error {
		return exec.Command("sh", "-c", `ssh() { eval "$3"; }; runuser() { shift 3; "$@"; }; `+w.Command).Run()
	}
	holds := func(path, want string) {
		t.Helper()
		if got, _ := os.ReadFile(path); string(got) != want {
			t.Errorf("%s has %q, want %q", path, got, want)
		}
	}
	db1, db2 := stored("db1", party{}.server()), stored("db2", party{}.server())
	w := pair(db1, db2).Compare(now)[0]
	if err := os.Rename(db1.Cert.Path, db1.Cert.Path+".away"); err != nil || paste(w) == nil {
		t.Fatalf("the command succeeded without its source: %v", err)
	}
	holds(db2.Key.Path, key("db2")+"\x00")
	if err := errors.Join(os.Rename(db1.Cert.Path+".away", db1.Cert.Path), paste(w)); err != nil {
		t.Fatal(err)
	}
	holds(db2.Key.Path, key("db1"))
	holds(db2.Key.Path+".~1~", key("db2")+"\x00")

	east := party{}.ca("Company").ca("East")
	leaf := east.server("db2")
	db1, db2 = stored("db1", east.server("db1"), east), stored("db2", leaf)
	err := paste(pair(db1, db2).Compare(now)[0])
	got := parseAll(DataDir(dir).Read("db2.crt").Certificates)
	if err != nil || len(got) != 2 || !got[1].Equal(east.Certificate) {
		t.Errorf("%d certificates after the intermediate was appended: %v", len(got), err)
	}
}

func TestWhichFilesMayBeReplaced(t *testing.T) {
	dir := t.TempDir()
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("secret")})
	err := errors.Join(os.MkdirAll(dir+"/data/tls", 0o755), os.WriteFile(dir+"/passwd", []byte("root:x"), 0o644))
	for _, name := range []string{"outside", "data/s.key", "data/s.other", "data/tls/s.key"} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), append([]byte("\ufeff"), key...), 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{
		"s.key": true, "new.pem": true, dir + "/outside": true,
		"s.other": false, "tls/s.key": false, // a rebuild would undo the fix
		"../passwd": false, "../new.pem": false, "/etc/ssl/certs/ca-certificates.crt": false,
	} {
		if got := DataDir(dir + "/data").Read(path); got.Replaceable != want {
			t.Errorf("%s: replaceable is %v", path, got.Replaceable)
		}
	}
	if got := DataDir(dir + "/data").Read("s.key"); got.Certificates != nil {
		t.Error("a key is among the facts")
	}
}

func TestHandshakeFindsTheServedCertificate(t *testing.T) {
	leaf := party{}.server("db1")
	server, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{MinVersion: tls.VersionTLS13,
		Certificates: []tls.Certificate{{Certificate: [][]byte{leaf.Raw}, PrivateKey: leaf.key}}})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	go func() {
		for conn, err := server.Accept(); err == nil; conn, err = server.Accept() {
			conn.(*tls.Conn).Handshake()
			conn.Close()
		}
	}()
	var f Facts
	f.Handshake(t.Context(), func(ctx context.Context, config *tls.Config) error {
		conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", server.Addr().String())
		if err == nil {
			conn.Close()
		}
		return err
	})
	if len(f.Chain) != 1 || f.HandshakeError != "" {
		t.Errorf("got %+v", f)
	}
}

func FuzzAMembersAnswer(f *testing.F) {
	root := party{}.ca("Company")
	own := serving(root.server("db1", vip), root)
	for _, seed := range []Facts{own, serving(party{}.server("db2")), {Chain: [][]byte{{1}}, Ephemeral: true}} {
		text, _ := json.Marshal(seed)
		f.Add(text)
	}
	f.Fuzz(func(_ *testing.T, text []byte) {
		var other Facts
		if json.Unmarshal(text, &other) == nil {
			pair(own, other).Compare(now)
			pair(other, own).Compare(now)
		}
	})
}

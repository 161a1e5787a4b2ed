package keycopy

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/servercert"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/need"
)

// server stands for a database server with real files. The tests in test/db use real servers.
type server struct {
	t                  *testing.T
	data, cert, key    string
	spareDir           string // if it isn't data
	mysql, ignoresLoad bool
	chain              [][]byte
	rsaKey             string
	restarts           int
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (s *server) path(name string) string { return filepath.Join(s.data, name) }
func (s *server) read(name string) []byte { return must(os.ReadFile(s.path(name))) }

func (s *server) write(path, kind string, der []byte, end string) {
	must(0, os.WriteFile(path, append(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), end...), 0o600))
}

type issuer struct {
	*x509.Certificate
	key *ecdsa.PrivateKey
}

// issue writes a certificate with its key. Without an issuer it is self-signed.
func (s *server) issue(by issuer, c x509.Certificate, certPath, keyPath string) issuer {
	made := issuer{&c, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))}
	if by.key == nil {
		by = made
	}
	if c.NotAfter.IsZero() {
		c.NotAfter = time.Now().AddDate(10, 0, 0)
	}
	der := must(x509.CreateCertificate(rand.Reader, &c, by.Certificate, &made.key.PublicKey, by.key))
	s.write(certPath, "CERTIFICATE", der, "")
	s.write(keyPath, "PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(made.key)), "")
	return made
}

func named(name string) x509.Certificate {
	return x509.Certificate{Subject: pkix.Name{CommonName: name}}
}

func (s *server) makeRSA(end string) {
	key := must(rsa.GenerateKey(rand.Reader, 1024))
	s.write(s.path("private_key.pem"), "PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key)), end)
	s.write(s.path("public_key.pem"), "PUBLIC KEY", must(x509.MarshalPKIXPublicKey(&key.PublicKey)), end)
}

func (s *server) makeAuthority(serverName string) {
	const name = "MySQL_Server_8.4.0_Auto_Generated_"
	ca := s.issue(issuer{}, named(name+"CA_Certificate"), s.path("ca.pem"), s.path(caKeyName))
	s.issue(ca, named(strings.Replace(serverName, "*", name, 1)), s.cert, s.key)
	s.issue(ca, named(name+"Client_Certificate"), s.path(clientCertName), s.path(clientKeyName))
}

func newMySQL(t *testing.T) *server {
	s := &server{t: t, data: t.TempDir(), mysql: true}
	s.cert, s.key = s.path("server-cert.pem"), s.path("server-key.pem")
	s.makeAuthority("*Server_Certificate")
	s.makeRSA("\x00")
	return s.start()
}

func snakeoil() x509.Certificate {
	c := named("host")
	c.DNSNames, c.BasicConstraintsValid = []string{"host"}, true
	return c
}

// newPostgreSQL has its certificate below the data, where no copy may replace it.
func newPostgreSQL(t *testing.T, name string, c x509.Certificate) *server {
	s := &server{t: t, data: t.TempDir()}
	must(0, os.Mkdir(s.path("ssl"), 0o700))
	s.cert, s.key = s.path("ssl/"+name+".pem"), s.path("ssl/"+name+".key")
	s.issue(issuer{}, c, s.cert, s.key)
	return s.start()
}

// newMariaDB has solevip's certificate, outside the data.
func newMariaDB(t *testing.T) *server {
	s := &server{t: t, data: t.TempDir(), spareDir: t.TempDir()}
	s.cert, s.key = filepath.Join(s.spareDir, "spare.crt"), filepath.Join(s.spareDir, "spare.key")
	pair := must(servercert.New(nil))
	must(0, errors.Join(os.WriteFile(s.cert, pair.Cert, 0o600), os.WriteFile(s.key, pair.Key, 0o600)))
	return s.start()
}

func (s *server) start() *server {
	s.chain = must(tls.LoadX509KeyPair(s.cert, s.key)).Certificate
	if s.mysql {
		s.rsaKey = string(s.read("public_key.pem"))
	}
	return s
}

func (s *server) Logins(context.Context) (logincheck.Facts, error) {
	data := logincheck.DataDir(s.data)
	f := logincheck.Facts{Data: data, Chain: s.chain, Cert: data.Read(s.cert), Key: data.Read(s.key)}
	if !s.mysql {
		dir := cmp.Or(s.spareDir, s.data)
		f.SpareCert, f.SpareKey = filepath.Join(dir, "spare.crt"), filepath.Join(dir, "spare.key")
		return f, nil
	}
	key := logincheck.RSAKey{Served: s.rsaKey}
	key.Public, key.Private = data.Read("public_key.pem"), data.Read("private_key.pem")
	f.CA, f.VerifiesItself, f.RSAKeys = data.Read("ca.pem"), true, []logincheck.RSAKey{key, key}
	return f, nil
}

func (s *server) LoadKeys(_ context.Context, l database.KeyLoad) error {
	if s.ignoresLoad {
		return nil
	}
	if l.Cert != "" {
		s.cert, s.key = l.Cert, l.Key
	}
	before := s.rsaKey
	if s.start(); l.Restart {
		s.restarts++
	} else {
		s.rsaKey = before
	}
	return nil
}

// overNetwork returns a value as another member receives it.
func overNetwork[T any](v T, err error) (out T, _ error) {
	return out, errors.Join(err, json.Unmarshal(must(json.Marshal(v)), &out))
}

func (s *server) from(primary *server) Copier {
	return Copier{Server: s, Primary: "db1",
		Facts:  func(ctx context.Context) (logincheck.Facts, error) { return overNetwork(primary.Logins(ctx)) },
		Bundle: func(ctx context.Context) (Bundle, error) { return overNetwork(Collect(ctx, primary)) }}
}

func (s *server) copy(primary *server) logincheck.Copy {
	return must(s.from(primary).Run(s.t.Context()))
}

func (s *server) files() map[string]string {
	all := map[string]string{}
	for _, path := range slices.Concat(must(filepath.Glob(s.path("*"))), must(filepath.Glob(s.path("ssl/*")))) {
		if text, err := os.ReadFile(path); err == nil {
			all[strings.TrimPrefix(path, s.data+"/")] = string(text)
		}
	}
	return all
}

// warnings returns the codes that doctor reports for a pair.
func warnings(primary, replica *server) (codes []problem.Code) {
	g := logincheck.Group{Name: "orders", Primary: "db1"}
	for node, s := range map[string]*server{"db1": primary, "db2": replica} {
		g.Members = append(g.Members, logincheck.Member{Node: node, Facts: must(s.Logins(s.t.Context()))})
	}
	for _, w := range g.Compare(time.Now()) {
		codes = append(codes, w.Code)
	}
	return codes
}

func TestReplicaGetsAllFilesOfMySQL(t *testing.T) {
	primary, replica := newMySQL(t), newMySQL(t)
	before := replica.files()
	if codes := warnings(primary, replica); !slices.Equal(codes, []problem.Code{problem.KeysNotCopied}) {
		t.Errorf("before the copy: %v", codes)
	}
	replica.copy(primary)
	after := replica.files()
	for name, text := range primary.files() {
		want := fs.FileMode(0o644)
		if strings.Contains(text, "PRIVATE") {
			want = 0o600
		}
		old := must(filepath.Glob(replica.path("solevip-old-*-" + name)))
		if len(old) != 1 || after[filepath.Base(old[0])] != before[name] || must(os.Lstat(old[0])).Mode() != want {
			t.Errorf("the old %s is not kept: %v", name, old)
		}
		if mode := must(os.Lstat(replica.path(name))).Mode(); after[name] != text || mode != want {
			t.Errorf("%s differs, or has the mode %v", name, mode)
		}
	}
	if again := replica.copy(primary); !again.IsEmpty() || replica.restarts != 1 || warnings(primary, replica) != nil {
		t.Errorf("a second copy: %+v, %d restarts, %v", again, replica.restarts, warnings(primary, replica))
	}
}

func TestSnakeoilIsCopiedToNewFilesAndFromThere(t *testing.T) {
	var all []*server
	for i := range 3 {
		s := newPostgreSQL(t, "ssl-cert-snakeoil", snakeoil())
		if all = append(all, s); i == 0 {
			continue
		}
		before := s.files()
		s.copy(all[i-1])
		maps.DeleteFunc(before, func(name, text string) bool { return s.files()[name] == text })
		if !bytes.Equal(s.chain[0], all[0].chain[0]) || len(before) > 0 {
			t.Errorf("member %d serves another certificate, or has changed %v", i+1, slices.Collect(maps.Keys(before)))
		}
	}
}

func TestCertificateWithAddedAddressIsStillTheSame(t *testing.T) {
	first, second, third := newMariaDB(t), newMariaDB(t), newMariaDB(t)
	second.copy(first)
	pair := servercert.Pair{Cert: must(os.ReadFile(second.cert)), Key: must(os.ReadFile(second.key))}
	pair = must(pair.Extend([]netip.Addr{netip.MustParseAddr("192.0.2.2")}))
	must(0, os.WriteFile(second.cert, pair.Cert, 0o600))
	second.start()
	if !second.copy(first).IsEmpty() || !first.copy(second).IsEmpty() || warnings(first, second) != nil {
		t.Errorf("the certificates count as different: %v", warnings(first, second))
	}
	if third.copy(second); len(third.chain) != 2 || !bytes.Equal(third.chain[1], first.chain[0]) {
		t.Error("the third member lacks the certificate")
	}
}

func TestOperatorsFilesAreLeftAlone(t *testing.T) {
	oil := func(t *testing.T) *server { return newPostgreSQL(t, "ssl-cert-snakeoil", snakeoil()) }
	mysql := func(change func(*server)) func(*testing.T) *server {
		return func(t *testing.T) *server {
			s := newMySQL(t)
			change(s)
			return s.start()
		}
	}
	for name, row := range map[string]struct {
		operators, generated func(*testing.T) *server
		copied               string
	}{
		"a certificate like snakeoil": {
			func(t *testing.T) *server { return newPostgreSQL(t, "own", snakeoil()) }, oil, ""},
		"another certificate in the snakeoil files": {
			func(t *testing.T) *server { return newPostgreSQL(t, "ssl-cert-snakeoil", named("own")) }, oil, ""},
		"a certificate from MySQL's CA": {
			mysql(func(s *server) { s.makeAuthority("db.example") }), newMySQL, "RSA key pair"},
		"a further CA for clients": {mysql(func(s *server) {
			must(0, os.WriteFile(s.path("ca.pem"), append(s.read("ca.pem"), newMySQL(s.t).read("ca.pem")...), 0o600))
		}), newMySQL, "RSA key pair"},
		"an RSA key pair": {mysql(func(s *server) { s.makeRSA("") }), newMySQL, "certificate"},
	} {
		t.Run(name, func(t *testing.T) {
			pairs := [][2]*server{{row.operators(t), row.generated(t)}, {row.generated(t), row.operators(t)}}
			for _, pair := range pairs {
				before := pair[1].files()
				switch got := pair[1].copy(pair[0]); {
				case row.copied == "" && !maps.Equal(before, pair[1].files()):
					t.Error("files have changed")
				case row.copied != "" && (got.IsEmpty() || got.String() != row.copied):
					t.Errorf("copied %+v", got)
				}
				if codes := warnings(pair[0], pair[1]); !slices.Contains(codes, problem.LoginsDiffer) ||
					slices.Contains(codes, problem.KeysNotCopied) {
					t.Errorf("warnings: %v", codes)
				}
			}
			b := must(Collect(t.Context(), row.operators(t)))
			if b.Server.Private != nil && row.copied != "certificate" ||
				len(b.RSA) > 0 && row.copied != "RSA key pair" {
				t.Error("the operator's key is offered")
			}
		})
	}
}

func TestExpiredCertificateIsNotCopied(t *testing.T) {
	old := snakeoil()
	old.NotAfter = time.Now().Add(-time.Hour)
	replica := newPostgreSQL(t, "ssl-cert-snakeoil", snakeoil())
	if got := replica.copy(newPostgreSQL(t, "ssl-cert-snakeoil", old)); !got.IsEmpty() {
		t.Errorf("copied %+v", got)
	}
}

func TestOnlyMatchingKeysTravel(t *testing.T) {
	primary, other := newMySQL(t), newMySQL(t)
	for _, name := range []string{caKeyName, clientKeyName, "private_key.pem"} {
		must(0, errors.Join(os.Remove(primary.path(name)), os.Symlink(other.path(name), primary.path(name))))
	}
	if b := must(Collect(t.Context(), primary)); b.Server.Private == nil || b.CA.Private != nil ||
		b.Client.Private != nil || len(b.RSA) > 0 {
		t.Error("a key of another certificate is offered")
	}
}

func TestBadAnswerChangesNothing(t *testing.T) {
	primary, other := newMySQL(t), must(Collect(t.Context(), newMySQL(t)))
	for name, spoil := range map[string]func(*Bundle){
		"empty":       func(b *Bundle) { *b = Bundle{} },
		"another key": func(b *Bundle) { b.Server.Private = other.Server.Private },
		"another CA":  func(b *Bundle) { b.CA = other.CA },
		"another RSA": func(b *Bundle) { b.RSA = other.RSA },
	} {
		replica := newMySQL(t)
		before, c, b := replica.files(), replica.from(primary), must(Collect(t.Context(), primary))
		spoil(&b)
		c.Bundle = func(context.Context) (Bundle, error) { return b, nil }
		if _, err := c.Run(t.Context()); !errors.Is(err, errMismatch) || !maps.Equal(before, replica.files()) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestFailedReloadIsAnErrorAndIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, replica := newMySQL(t), newMySQL(t)
		replica.ignoresLoad = true
		if _, err := replica.from(primary).Run(t.Context()); err == nil {
			t.Error("the server has loaded nothing, and the copy succeeded")
		}
		replica.ignoresLoad = false
		if replica.copy(primary); warnings(primary, replica) != nil {
			t.Errorf("after the second copy: %v", warnings(primary, replica))
		}
	})
}

func TestPlanRestartsOnlyWithoutRebuild(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		primary, replica := newMySQL(t), newMySQL(t)
		c := replica.from(primary)
		steps := must(c.Plan(t.Context(), replaced, true))
		if len(steps) != 1 || steps[0].Whole == replaced || steps[0].Do(t.Context()) != nil ||
			(replica.restarts == 0) != replaced {
			t.Errorf("replaced %v: %d restarts, steps %+v", replaced, replica.restarts, steps)
		}
		replica.start()
		if steps := must(c.Plan(t.Context(), replaced, true)); steps != nil {
			t.Errorf("the second plan: %+v", steps)
		}
	}
}

func TestInterruptedExchangeLeavesOneSet(t *testing.T) {
	files := []file{{"a.pem", []byte("new"), 0o644}, {"b.pem", []byte("new"), 0o600}, {"c.pem", []byte("new"), 0o600}}
	for done, total := 0, 1; done <= total; done++ {
		s := &server{data: t.TempDir()}
		for _, name := range []string{"a.pem", "b.pem"} {
			must(0, os.WriteFile(s.path(name), []byte("old"), 0o600))
		}
		d := directory{must(os.OpenRoot(s.data)), noGroup}
		defer d.Close()
		steps := must(d.planExchange(files))
		total = len(steps)
		for _, step := range steps[:done] {
			must(0, step())
		}
		seen := func() string { return s.files()["a.pem"] + s.files()["b.pem"] + s.files()["c.pem"] }
		interrupted := seen()
		if interrupted != "oldold" && interrupted != "newnewnew" {
			t.Fatalf("after %d steps the files have %q", done, interrupted)
		}
		if must(0, d.resolveLinks()); seen() != interrupted {
			t.Fatalf("the cleanup after %d steps changed the files to %q", done, seen())
		}
		must(0, fileSet{dir: s.data, files: files}.install(s.data))
		if left := must(os.ReadDir(s.data)); seen() != "newnewnew" || len(left) != 5 {
			t.Errorf("a second exchange after %d steps left %q in %v", done, seen(), left)
		}
	}
}

func TestFilesNeedTheRightsOfTheServersUser(t *testing.T) {
	need.OtherUsers(t)
	const user = 65534
	give := func(s *server) {
		must(0, os.Chmod(filepath.Dir(s.data), 0o755))
		must(0, filepath.WalkDir(s.data, func(path string, _ fs.DirEntry, _ error) error {
			return os.Lchown(path, user, user)
		}))
	}
	primary, replica := newMySQL(t), newMySQL(t)
	give(primary)
	give(replica)
	must(0, os.Chown(primary.path(caKeyName), 0, 0))
	before := replica.read(caKeyName)
	if replica.copy(primary); !bytes.Equal(replica.read(caKeyName), before) {
		t.Error("a key that only root reads was copied")
	}
	if owner := must(os.Stat(replica.key)).Sys().(*syscall.Stat_t).Uid; owner != user {
		t.Errorf("the new key belongs to %d", owner)
	}

	// MariaDB has solevip's certificate in a directory of root's.
	primary, replica = newMariaDB(t), newMariaDB(t)
	for _, s := range []*server{primary, replica} {
		give(s)
		must(0, errors.Join(os.Chmod(s.spareDir, 0o755), os.Chmod(s.cert, 0o644),
			os.Chown(s.key, 0, user), os.Chmod(s.key, 0o640)))
	}
	replica.copy(primary)
	key := must(os.Lstat(replica.key))
	if ids := key.Sys().(*syscall.Stat_t); ids.Uid != 0 || ids.Gid != user || key.Mode() != 0o640 ||
		!bytes.Equal(replica.chain[0], primary.chain[0]) {
		t.Errorf("the key in root's directory has the owner %d:%d and the mode %v", ids.Uid, ids.Gid, key.Mode())
	}
}

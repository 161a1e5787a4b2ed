package reload

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/config"
)

func TestARollbackKeepsTheAccessThatWasProven(t *testing.T) {
	dir := t.TempDir()
	paths := app.Paths{Config: filepath.Join(dir, "solevip.yaml"), RunDir: dir}
	password := filepath.Join(dir, "password")
	file := `cluster: {name: orders, nodes: {db1: {}, db2: {}}}
ledger:
  backend: etcd
  etcd: {endpoints: ["http://127.0.0.1:2379"], username: vip, password_file: ` + password + `}
log: {level: info}
groups:
  db: {protection: lease, instances: [{interface: eth0, vrid: 5, addresses: [10.0.0.50/24]}]}
`
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	rollBack := func() (*Source, config.Config) {
		t.Setenv(messageEnv, `{"Refused": ["it failed"]}`)
		s, err := OpenSource(paths)
		must(err)
		conf, err := s.Configure(config.Options{Node: "db1"}, paths)
		must(err)
		must(s.commit())
		return s, conf
	}
	must(os.WriteFile(password, []byte("first\n"), 0o600))
	startWith(t, paths, file)
	s, conf := rollBack()

	file = strings.Replace(file, "info", "debug", 1)
	must(os.WriteFile(paths.Config, []byte(file), 0o600))
	if next, err := s.ReadNext(conf); err != nil || next.Changed {
		t.Fatalf("the log level changes the access: %v, %v", next.Changed, err)
	}
	must(os.WriteFile(password, []byte("second\n"), 0o600))
	must(os.WriteFile(paths.Config, []byte(strings.Replace(file, "2379", "2479", 1)), 0o600))
	next, err := s.ReadNext(conf)
	if err != nil || !next.Changed {
		t.Fatalf("the access is unchanged: %v", err)
	}
	must(s.KeepAccess(next))
	must(s.forgetAccess())
	if s, conf = rollBack(); conf.Ledger.Etcd.Password.Reveal() != "first" {
		t.Error("a reload that didn't take place has changed the access")
	}
	must(s.KeepAccess(next))
	for range 2 { // a later reload fails too
		_, conf = rollBack()
		e := conf.Ledger.Etcd
		if e.Endpoints[0] != "http://127.0.0.1:2479" || e.Password.Reveal() != "second" || conf.Log.Level != "info" {
			t.Errorf("the rollback has %v, the password %q and %v", e.Endpoints, e.Password.Reveal(), conf.Log)
		}
	}
}

package systemd

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// verifying is how the members of a pair come to differ, and how clients notice that.
type verifying struct {
	prepare  map[string]string // by member, before db init
	trust    string            // gives the clients the files of db1
	warnings int               // of doctor after db init, which copies generated files by itself
	clients  []string          // each logs in at the VIP, and verifies the server
	byName   string            // a client that also verifies the VIP's address, with /mnt/company.crt
	install  string            // loads /mnt/HOST.crt and /mnt/HOST.key
}

const (
	mysqlAtVIP = "MYSQL_PWD=app mysql -h " + address + " -u app -e 'select 1' "
	psqlAtVIP  = "psql -c 'select 1' 'postgresql://app:app@" + address + "/shop?"
	newKey     = "openssl req -newkey rsa:2048 -nodes "
	byCompany  = "openssl x509 -req -CA company.crt -CAkey company.key -copy_extensions copy"
)

var verifyings = map[nspawn.Database]verifying{
	nspawn.MySQL: {
		trust: "install -m 644 /var/lib/mysql/ca.pem /var/lib/mysql/public_key.pem /mnt",
		// The machines share an image, and so at first their keys.
		prepare: map[string]string{"db2": "rm /var/lib/mysql/*.pem; systemctl restart mysql"},
		clients: []string{
			mysqlAtVIP + "--ssl-mode=DISABLED --server-public-key-path=/mnt/public_key.pem",
			mysqlAtVIP + "--ssl-mode=VERIFY_CA --ssl-ca=/mnt/ca.pem",
		},
		byName: mysqlAtVIP + "--ssl-mode=VERIFY_IDENTITY --ssl-ca=/mnt/company.crt",
		install: `cp /mnt/$(hostname).crt /var/lib/mysql/server-cert.pem
			cp /mnt/$(hostname).key /var/lib/mysql/server-key.pem
			cp /mnt/company.crt /var/lib/mysql/ca.pem; mysql -e 'ALTER INSTANCE RELOAD TLS'`,
	},
	nspawn.MariaDB: {
		prepare: map[string]string{"db1": `cd /etc/mysql/mariadb.conf.d; cp /mnt/self.crt server-cert.pem
			cp /mnt/self.key server-key.pem
			chown mysql server-key.pem
			printf '[mariadbd]\nssl_cert=%s/server-cert.pem\nssl_key=%s/server-key.pem\n' $PWD $PWD >60-tls.cnf
			systemctl restart mariadb`},
		trust:    "cp /etc/mysql/mariadb.conf.d/server-cert.pem /mnt/ca.pem",
		warnings: 1,
		clients:  []string{mysqlAtVIP + "--ssl-verify-server-cert --ssl-ca=/mnt/ca.pem"},
		byName:   mysqlAtVIP + "--ssl-verify-server-cert --ssl-ca=/mnt/company.crt",
		install: `cd /etc/mysql/mariadb.conf.d; cp /mnt/$(hostname).crt server-cert.pem
			cp /mnt/$(hostname).key server-key.pem
			mariadb -e 'FLUSH LOCAL SSL'`,
	},
	nspawn.PostgreSQL: {
		prepare: map[string]string{"db2": `make-ssl-cert generate-default-snakeoil --force-overwrite
			systemctl reload postgresql@15-main`},
		trust:   "cp /etc/ssl/certs/ssl-cert-snakeoil.pem /mnt/ca.pem",
		clients: []string{psqlAtVIP + "sslmode=verify-ca&sslrootcert=/mnt/ca.pem'"},
		byName:  psqlAtVIP + "sslmode=verify-full&sslrootcert=/mnt/company.crt'",
		install: `cd /; psql() { runuser -u postgres -- psql -Atc "$1"; }
			cp /mnt/$(hostname).crt $(psql 'show ssl_cert_file'); cp /mnt/$(hostname).key $(psql 'show ssl_key_file')
			systemctl reload postgresql@15-main`,
	},
}

// TestVerifyingClients begins with the packages' certificates, or with an operator's on MariaDB. It
// pastes the commands with which doctor makes the members look alike to clients.
func TestVerifyingClients(t *testing.T) {
	tier.Long(t)
	for _, e := range engines {
		t.Run(string(e.kind), func(t *testing.T) {
			need.Available(t, nspawn.Available(e.kind))
			t.Parallel()
			s, v := newSite(t, e), verifyings[e.kind]
			_ = t.Run("defaults", func(t *testing.T) { s.play(t, v.copyFromPrimary) }) &&
				t.Run("company CA", func(t *testing.T) { s.play(t, v.addMissingName) })
		})
	}
}

// withOpenSSL runs commands on the host, in the folder that is /mnt. Not every machine has openssl.
func (s *site) withOpenSSL(commands string) {
	s.t.Helper()
	c := exec.CommandContext(s.ctx, "sh", "-ec", commands)
	c.Dir = s.lab.Shared()
	if out, err := c.CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v\n%s", commands, err, out)
	}
}

// loginWarnings also checks that nothing but doctor raises an alarm.
func (s *site) loginWarnings(node string, want int) []doctor.Finding {
	s.t.Helper()
	all := slices.DeleteFunc(s.findings(node), func(f doctor.Finding) bool { return f.About != "clients of orders" })
	found := slices.DeleteFunc(slices.Clone(all), func(f doctor.Finding) bool { return f.Level == doctor.OK })
	other := func(f doctor.Finding) bool { return f.Level != doctor.Warning || f.Code != problem.LoginsDiffer }
	if len(all) == 0 || len(found) != want || slices.ContainsFunc(found, other) {
		s.t.Fatalf("doctor on %s: want %d warnings, got %+v", node, want, all)
	}
	s.await("the status is green", func() error { return s.onAll([]string{node}, "solevip status --require-failover") })
	return found
}

func (v verifying) copyFromPrimary(s *site) {
	s.withOpenSSL(newKey + "-x509 -subj /CN=" + address + " -out self.crt -keyout self.key")
	for member, commands := range v.prepare {
		s.run(member, commands)
	}
	s.run("db1", v.trust)
	s.followREADME()
	s.makePair()
	plan := s.run("db2", "solevip db init orders --dry-run")
	s.t.Log(plan)
	for _, f := range s.loginWarnings("db1", v.warnings) {
		if f.RunOn != "db2" || !strings.Contains(plan, f.Command) {
			s.t.Fatalf("want a command for db2 that db init prints too: %+v", f)
		}
		s.run(f.RunOn, f.Command)
		s.awaitPair()
	}
	s.loginWarnings("db1", 0)
	s.run("db2", "solevip db rebuild orders")
	s.switchOver()
	for _, client := range v.clients {
		s.run(nspawn.Client, client)
	}
	s.killPrimary() // db2 rejoins, with PostgreSQL by a rewind
	s.loginWarnings("db2", 0)
}

// addMissingName gives each member its own certificate from one CA, but only db1's names the VIP.
func (v verifying) addMissingName(s *site) {
	s.withOpenSSL(newKey + "-x509 -subj /CN=Company -out company.crt -keyout company.key")
	for member, names := range map[string]string{"db1": "DNS:db1,IP:" + address, "db2": "DNS:db2"} {
		s.withOpenSSL(fmt.Sprintf("%s -keyout %s.key -subj /CN=%[2]s -addext subjectAltName=%s | %s >%[2]s.crt",
			newKey, member, names, byCompany))
		s.run(member, v.install)
	}
	f := s.loginWarnings("db2", 1)[0]
	s.t.Log(f.Text())
	steps := regexp.MustCompile(`save that as (\S+), and load it with (.*); to print`).FindStringSubmatch(f.Remedy)
	if steps == nil || f.RunOn != "db2" {
		s.t.Fatalf("want a request for db2: %+v", f)
	}
	key := regexp.MustCompile(`/\S+\.(key|pem)`).FindString(f.Command)
	s.run("db2", "cp "+key+" /mnt/used.key")
	_, request, _ := strings.Cut(f.Command, " -- ") // the host has no such user
	s.withOpenSSL(strings.Replace(request, key, "used.key", 1) + " | " + byCompany + " >renewed.crt")
	s.run("db2", "cp /mnt/renewed.crt "+steps[1])
	if f = s.loginWarnings("db1", 1)[0]; f.Command != steps[2] {
		s.t.Fatalf("the server has not loaded the file, but doctor says: %+v", f)
	}
	s.run("db2", f.Command)
	s.loginWarnings("db1", 0)
	s.switchOver()
	s.run(nspawn.Client, v.byName)
}

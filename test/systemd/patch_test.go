package systemd

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestUnattendedUpgradesCoincide is no step of the week, because clients must wait while both servers are down.
func TestUnattendedUpgradesCoincide(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	onEachEngine(t, (*site).protectDatabase, func(s *site) {
		for _, primaryLater := range []time.Duration{0, 2 * time.Second, -2 * time.Second} {
			p, ended := s.awaitPair(), make(chan error)
			for node, delay := range map[string]time.Duration{p.primary: primaryLater, p.standby: -primaryLater} {
				time.AfterFunc(delay, func() { ended <- s.onAll([]string{node}, reinstallCommand+s.engine.packages) })
			}
			s.must(errors.Join(<-ended, <-ended))
		}
		s.awaitPair()
	})
}

func onEachEngine(t *testing.T, steps ...func(*site)) {
	for _, e := range engines {
		t.Run(string(e.kind), func(t *testing.T) {
			need.Available(t, nspawn.Available(e.kind))
			t.Parallel()
			s := newSite(t, e)
			for _, step := range steps {
				s.play(t, step)
			}
		})
	}
}

// demandPassword makes the administrator's login need a password, which only the test's own client knows.
var demandPassword = map[nspawn.Database]string{
	nspawn.MariaDB: `mariadb -e "alter user root@localhost identified by 'Adm1n'"; printf '[client]\npassword=Adm1n\n' >.my.cnf`,
	nspawn.MySQL:   `mysql -e "alter user root@localhost identified with caching_sha2_password by 'Adm1n'"; printf '[client]\npassword=Adm1n\n' >.my.cnf`,
	nspawn.PostgreSQL: `cd /; runuser -u postgres -- psql -c "alter user postgres password 'Adm1n'"
		sed -i -e 's/peer$/scram-sha-256/' -e '1i local shop postgres peer' /etc/postgresql/15/main/pg_hba.conf; systemctl reload postgresql@15-main`,
}

func TestTheAdministratorHasAPassword(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	onEachEngine(t, func(s *site) {
		s.run("db1", s.engine.createShop)
		s.must(s.onAll(members, demandPassword[s.engine.kind]))
		s.run(nspawn.Client, "echo Adm1n >admin.pass")
		steps := manual.FencedPair(s.t, databaseFlag, fmt.Sprintf(" --database %s --database-password-file admin.pass", s.engine.kind))
		s.initAndInstall(steps)
		s.run("arb", "test ! -e /etc/solevip/database.password")

		s.run("db1", "cp /etc/solevip/solevip.yaml .; sed -i '/database:/s/, password_file: [^}]*//' /etc/solevip/solevip.yaml; solevip reload")
		if out, err := s.try("db1", "solevip db init orders --yes"); err == nil || !strings.Contains(out, "password_file") || strings.Contains(out, "waiting for the server") {
			s.t.Errorf("db init without the password:\n%s", out)
		}
		s.await("doctor names the key", func() error { return s.onAll([]string{"db1"}, "solevip doctor | grep database.password_file") })
		s.run("db1", "cp solevip.yaml /etc/solevip; solevip reload")

		s.confirm(nspawn.Client, steps.Pair)
		s.client = startClient(s.lab, s.engine)
	}, (*site).reinstallOnPrimary)
}

package mariadb

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/need"
)

func TestAnOperatorsCertificateWinsInBothOfDebiansDirectories(t *testing.T) {
	program, err := exec.LookPath("my_print_defaults")
	need.Available(t, err)
	for _, operators := range []string{"conf.d", "mariadb.conf.d"} {
		etc := t.TempDir()
		main := "!includedir " + etc + "/conf.d/\n!includedir " + etc + "/mariadb.conf.d/\n"
		must(t, errors.Join(os.Mkdir(etc+"/conf.d", 0o755), os.Mkdir(etc+"/mariadb.conf.d", 0o755),
			os.Mkdir(etc+"/data", 0o700), os.WriteFile(etc+"/my.cnf", []byte(main), 0o644)))
		s, err := New(Options{Socket: etc + "/sock", Data: etc + "/data", Port: 3306, Control: "/bin/false",
			Settings: etc + "/mariadb.conf.d/" + settingsName,
			Account:  &account.Options{Self: "db1", Members: []dbstate.Peer{{Node: "db1"}, {Node: "db2"}}}})
		must(t, err)
		defer s.Stop()
		ce := s.installer.optionFile.certificate(s.installer.host, facts{set: map[string]string{"ssl_cert": ""}})
		must(t, ce.install())
		loads := func(want string) {
			t.Helper()
			out, err := exec.Command(program, "--defaults-file="+etc+"/my.cnf", "mysqld", "mariadbd").Output()
			_, last, _ := strings.Cut(string(out[max(0, strings.LastIndex(string(out), "--ssl_cert=")):]), "=")
			if err != nil || !strings.HasPrefix(last, want+"\n") {
				t.Errorf("%s: want %s, got %s (%v)", operators, want, out, err)
			}
		}
		loads(ce.cert)
		own := "[mysqld]\nssl_cert = /own.crt\nssl_key = /own.key\n"
		must(t, os.WriteFile(etc+"/"+operators+"/50-tls.cnf", []byte(own), 0o644))
		loads("/own.crt")
	}
}

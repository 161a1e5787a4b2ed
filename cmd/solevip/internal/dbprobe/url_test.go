package dbprobe

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func addresses(t *Target) (all []string) {
	for _, s := range t.servers {
		all = append(all, s.address)
	}
	return all
}

func TestURLsNameTheirServers(t *testing.T) {
	t.Setenv("PGPORT", "")
	t.Setenv("PGHOST", "")
	for url, want := range map[string]string{
		"postgresql://a:5000,b:5000/shop?connect_timeout=2&tcp_user_timeout=4000": "a:5000 b:5000",
		"Postgres://app@[fd00::5]:5000,db2/shop":                                  "[fd00::5]:5000 db2:5432",
		"postgresql:///shop?hostaddr=127.0.0.2,::1&port=5000":                     "127.0.0.2:5000 [::1]:5000",
		"mysql://app@10.0.0.100/shop":                                             "10.0.0.100:3306",
		"mariadb://app%40x@[fd00::5],b:5000/shop?ssl-mode=required":               "[fd00::5]:3306 b:5000",
	} {
		if target, err := NewTarget(url); err != nil || strings.Join(addresses(target), " ") != want {
			t.Errorf("%s: got %+v, %v; want %s", url, target, err, want)
		}
	}
}

func TestLibpqsTCPParametersGoToTheDialer(t *testing.T) {
	p := parameters{"tcp_user_timeout": "4000", "keepalives_idle": "2", "keepalives_count": "3", "timezone": "UTC"}
	d, err := libpqDialer(p)
	if k := d.KeepAliveConfig; err != nil || !k.Enable || k.Idle != 2*time.Second || k.Interval >= 0 || k.Count != 3 {
		t.Errorf("got %+v, %v", k, err)
	}
	if len(p) != 1 || p["timezone"] != "UTC" {
		t.Errorf("the server would get %v", p)
	}
}

func TestLibpqsOwnParametersDontReachTheServer(t *testing.T) {
	file := filepath.Join(t.TempDir(), "services")
	if err := os.WriteFile(file, []byte("[shop]\nkeepalives_idle=2\nsslcompression=0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PGSERVICEFILE", file)
	for _, name := range []string{"PGAPPNAME", "PGTZ", "PGOPTIONS"} {
		t.Setenv(name, "")
	}
	l, _ := parseURL("postgresql://a/d?service=shop&gssencmode=disable&load_balance_hosts=random&sslcrl=&" +
		"hostaddr=127.0.0.2&fallback_application_name=mine&client_encoding=auto&ssl_min_protocol_version=TLSv1.2")
	config, err := parsePostgreSQL("a", l.params)
	if err != nil || !maps.Equal(config.RuntimeParams, map[string]string{"application_name": "mine"}) {
		t.Fatalf("got %+v, %v", config, err)
	}
	if found, err := config.LookupFunc(t.Context(), config.Host); !slices.Equal(found, []string{"127.0.0.2"}) {
		t.Errorf("%s is at %v, %v", config.Host, found, err)
	}
}

func TestParametersThatCantBeAppliedAreNamed(t *testing.T) {
	for url, want := range map[string]string{
		"postgresql://a/d?sslcrl=hunter2":                 "sslcrl",
		"postgresql://a/d?gssencmode=require":             "gssencmode",
		"postgresql://a/d?oauth_client_secret=hunter2":    "oauth_client_secret",
		"postgresql://a/d?keepalives_idle=soon":           "keepalives_idle",
		"postgresql://a,b/d?hostaddr=127.0.0.2":           "hostaddr",
		"postgresql:///d?host=a,b&hostaddr=127.0.0.2":     "hostaddr",
		"postgresql://a/d?hostaddr=b":                     "hostaddr",
		"mysql://app@a/d?enable-cleartext-plugin=perhaps": "enable-cleartext-plugin",
	} {
		_, err := NewTarget(url)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v", url, err)
		}
	}
}

func TestEachHostHasItsLineInPgpass(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pgpass")
	if err := os.WriteFile(file, []byte("a:5000:*:app:one\nb:5000:*:app:two\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PGPASSFILE", file)
	t.Setenv("PGPASSWORD", "")
	target, err := NewTarget("postgresql://app@a:5000,b:5000/shop")
	if err != nil || target.servers[0].password != "one" || target.servers[1].password != "two" {
		t.Errorf("got %+v, %v", target, err)
	}
}

var urlsWithPasswords = []string{
	"mysql://app:hunter2@db/shop", "postgresql://app:hun/ter?2@db/shop", "postgresql://app:h@unter2@db/shop",
	"postgresql://db/shop?password=hunter2", "postgresql://db/shop?p%61ssword=hunter2", "host=db password = hunter2",
	"postgresql://db/shop?sslpassword=hunter2", "jdbc:mysql://db/shop?user=app&PASSWORD=hunter2",
}

func TestPasswordsAreRefused(t *testing.T) {
	for _, url := range urlsWithPasswords {
		if _, err := NewTarget(url); !errors.Is(err, ErrPasswordGiven) {
			t.Errorf("%s: got %v", url, err)
		}
	}
}

func FuzzParseURL(f *testing.F) {
	for _, url := range append(urlsWithPasswords, "app:x@tcp(db)/shop", "mysql://u@[::1]:1,b/d?a=%20", "mysql://") {
		f.Add(url)
	}
	f.Fuzz(func(t *testing.T, url string) {
		l, err := parseURL(url)
		if err != nil {
			if !slices.Contains([]error{ErrPasswordGiven, errNoURL}, err) {
				t.Fatalf("the error %q may quote the URL", err)
			}
			return
		}
		if len(l.hosts) == 0 || !strings.Contains(url, strings.Join(l.hosts, ",")) || l.params.Has("password") {
			t.Fatalf("got %+v", l)
		}
	})
}

package locate

import (
	"testing"

	"github.com/solevip/solevip/internal/problem"
)

func TestWhichClustersStartAtBoot(t *testing.T) {
	const debian, redHat = "postgresql@15-main.service", "postgresql-15.service"
	for _, c := range []struct {
		name, unit, startConf, load, file string
		want                              bool
	}{
		{"Debian's default", debian, "# manual: only by hand\nauto\n", "loaded", "enabled-runtime", true},
		{"no start.conf", debian, "", "loaded", "disabled", true},
		{"manual, before a daemon-reload", debian, " manual # old\n", "loaded", "enabled-runtime", false},
		{"manual, but enabled", debian, "manual\n", "loaded", "enabled", true},
		{"masked", debian, "auto\n", "masked", "masked", false},
		{"enabled on Red Hat", redHat, "", "loaded", "enabled", true},
		{"disabled on Red Hat", redHat, "", "loaded", "disabled", false},
		{"the package was removed", redHat, "", "not-found", "", false},
	} {
		if write := machine(t); c.startConf != "" {
			write("etc/postgresql/15/main/start.conf", c.startConf)
		}
		if got := startsAtBoot(c.unit, "LoadState="+c.load+"\nUnitFileState="+c.file+"\n"); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}

func TestWhatAnotherClusterMeans(t *testing.T) {
	const older, twin, newer = "postgresql@15-main.service", "postgresql@17-shop.service", "postgresql@18-main.service"
	own := Place{Unit: "postgresql@17-main.service", Port: 5432}
	for _, c := range []struct {
		name        string
		other       Other
		up, managed bool
		code        problem.Code
		command     string
	}{
		{"another port", Other{older, 5433, false}, true, true, "", ""},
		{"enabled on the same port", Other{older, 5432, false}, true, true, problem.DatabaseUnit, "systemctl stop " + older + " && systemctl mask " + older},
		{"the same on Red Hat", Other{"postgresql-15.service", 5432, false}, true, false, problem.DatabaseUnit, "systemctl disable --now postgresql-15.service"},
		{"both run, on different addresses", Other{twin, 5432, true}, true, true, "", ""},
		{"it has won the port", Other{older, 5432, true}, false, true, problem.ServerDown, "systemctl stop " + older + " && systemctl mask " + older},
		{"a newer one is never turned off", Other{newer, 5432, true}, false, true, problem.ServerDown, ""},
		{"the upgraded server runs", Other{newer, 5433, true}, false, false, problem.ServerNotFound, "solevip reload"},
		{"a newer one doesn't excuse a crash", Other{newer, 5433, true}, false, true, "", ""},
		{"a neighbour doesn't replace a detached server", Other{twin, 5433, true}, false, false, "", ""},
	} {
		p, matters := c.other.Problem(own, c.up, c.managed)
		if matters != (c.code != "") || matters && (p.Code != c.code || p.Command != c.command) {
			t.Errorf("%s: %t, %+v", c.name, matters, p)
		}
	}
}

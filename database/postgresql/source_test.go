package postgresql

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/verify"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// installLocale gives one server a locale that the machine lacks.
func (n *node) installLocale(name string) {
	n.t.Helper()
	must(n.t, os.Mkdir(n.dir+"/locales", 0o755))
	must(n.t, exec.Command("cp", "-rL", "/usr/lib/locale/C.utf8", n.dir+"/locales/"+name).Run())
	control, err := os.ReadFile(n.dir + "/control")
	must(n.t, err)
	withLocale := strings.Replace(string(control), "cd /\n", "cd /\nexport LOCPATH="+n.dir+"/locales\n", 1)
	must(n.t, writeProgram(n.dir+"/control", withLocale))
}

// compareWith commits heartbeats meanwhile, as the keeper does.
func (n *node) compareWith(standby *node) (result verify.Result) {
	n.t.Helper()
	ctx, ended := n.ctx(), make(chan error, 1)
	go func() {
		var err error
		result, err = verify.Compare(ctx, n.Source(), standby.Source(), verify.Options{})
		ended <- err
	}()
	for number := uint64(1); ; number++ {
		_, err := n.CommitHeartbeat(ctx, dbstate.Heartbeat{Data: "shop", Number: number})
		must(n.t, err)
		select {
		case err := <-ended:
			must(n.t, err)
			return result
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func TestAComparisonFindsALocaleThatTheStandbyLacks(t *testing.T) {
	tier.Lab(t)
	_, err := os.Stat("/usr/lib/locale/C.utf8")
	need.Available(t, err)
	t.Parallel()
	a, b := newNode(t, "a"), newNode(t, "b")
	a.installLocale("xx_XX.utf8")
	a.promote()
	must(t, b.Start(b.ctx(), database.Replica))
	must(t, b.Follow(b.ctx(), a.peer, true))
	a.do("CREATE COLLATION public.used (provider = icu, locale = 'de')",
		"CREATE TABLE public.words (word text COLLATE public.used)",
		"CREATE DATABASE other TEMPLATE template0 ENCODING 'UTF8' LOCALE 'xx_XX.utf8'")

	result := a.compareWith(b)
	if d := result.Differences; !result.Physical || len(d) == 0 || d[0].Name.Path() != "other.default" ||
		d[0].Replica != "locale not installed" ||
		slices.ContainsFunc(d, func(d verify.Difference) bool { return !d.Local || d.Name.Schema != "other" }) {
		t.Errorf("got %+v, want local differences in the database other", result)
	}

	names := []verify.Name{
		{Kind: verify.KindCollation, Schema: "postgres", Name: "public.used"},
		{Kind: "extension", Schema: "postgres", Name: "plpgsql"},
	}
	described, err := b.Source().Describe(b.ctx(), names)
	must(t, err)
	if want := b.get("SELECT collversion FROM pg_collation WHERE collname = 'used'"); described[0].Detail != want ||
		want == "" || described[1].Detail != "1.0" {
		t.Errorf("got %+v, want the versions %s and 1.0", described, want)
	}
}

package drift

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
)

func TestWhichCopiesAServerCanUse(t *testing.T) {
	for _, c := range []struct {
		name, primary, own string
		upgrades, refused  bool
	}{
		{"the same version", "8.4", "8.4", true, false},
		{"newer data", "8.4", "8.0", true, true},
		{"versions are numbers", "10.11", "10.6", true, true},
		{"the first number comes first", "10.11", "11.8", true, false},
		{"older data that the server can't upgrade", "15", "17", false, true},
		{"the primary runs an older solevip", "", "17", false, false},
		{"this server is down", "17", "", false, false},
	} {
		err := CheckCopy(c.primary, c.own, c.upgrades)
		if (err != nil) != c.refused {
			t.Errorf("%s: %v", c.name, err)
		} else if err != nil && !(strings.Contains(err.Error(), c.primary) && strings.Contains(err.Error(), c.own)) {
			t.Errorf("%s: both versions must be named: %v", c.name, err)
		}
	}
}

func TestNobodyIsAdvisedToCopySettingsDuringAnUpgrade(t *testing.T) {
	collation := func(value string) database.Setting { return database.Setting{Name: "collation_server", Value: value} }
	old := Server{"db1", []database.Setting{Version("10.11"), collation("general")}}
	upgraded := Server{"db2", []database.Setting{Version("11.8"), collation("uca1400")}}
	found := Problems("orders", upgraded, []Server{old})
	if len(found) != 2 || found[0].Code != problem.VersionsDiffer || strings.Contains(found[1].Remedy, "db init") {
		t.Errorf("with two versions: %+v", found)
	}
	old.Settings = old.Settings[1:] // as release 0.4.0 sends them
	if found = Problems("orders", upgraded, []Server{old}); len(found) != 1 || !strings.Contains(found[0].Remedy, "db init") {
		t.Errorf("with an unknown version: %+v", found)
	}
}

func TestCollationVersionsAreCompared(t *testing.T) {
	with := func(node, name, version string) Server {
		return Server{node, []database.Setting{Version("17"), CollationVersion(name, version)}}
	}
	here := with("db1", "shop", "2.36")
	alike := []Server{with("db2", "shop", "2.36"), with("db3", "crm", "2.41")}
	if found := Problems("orders", here, alike); len(found) > 0 {
		t.Errorf("no database differs, but: %v", found)
	}
	found := Problems("orders", here, []Server{with("db2", "shop", "2.41")})
	if len(found) != 1 || !found[0].Warns || !strings.Contains(found[0].Text, "shop is 2.36 on db1, and 2.41 on db2") {
		t.Errorf("the problems are %v", found)
	}
}

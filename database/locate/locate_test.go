package locate

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func machine(t *testing.T) (write func(path, text string)) {
	root = t.TempDir() + "/"
	t.Cleanup(func() { root = "/" })
	return func(path, text string) {
		if err := os.MkdirAll(filepath.Dir(root+path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(root+path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWhichClusterIsTheGroups(t *testing.T) {
	write := machine(t)
	const main, shop, several = "postgresql@15-main.service", "postgresql@15-my-shop.service", "name one in database.unit"
	for _, step := range []struct {
		name, add, text, recorded string
		q                         Query
		want                      string
	}{
		{name: "an empty data directory", add: "etc/postgresql/15/main/postgresql.conf", want: main},
		{name: "kept data", add: "var/lib/postgresql/15/main-extra-20261227-003719/PG_VERSION", want: main},
		{name: "a copy", add: "var/lib/postgresql/15/main.old/PG_VERSION", want: main},
		{name: "a second cluster", add: "etc/postgresql/15/my-shop/postgresql.conf", want: several},
		{name: "the record", recorded: main, want: main},
		{name: "db init", recorded: main, q: Query{Afresh: true}, want: several},
		{name: "the record of a dropped cluster", recorded: "postgresql@13-main.service", want: several},
		{name: "another group's drop-in", add: "etc/systemd/system/" + main + ".d/solevip.conf", text: "solevip db leave other --stopping", want: several},
		{name: "an old drop-in", add: "etc/systemd/system/" + shop + ".d/solevip.conf", recorded: main, want: shop},
		{name: "the group's drop-in", add: "etc/systemd/system/" + shop + ".d/solevip.conf", text: "solevip db leave orders --stopping", want: shop},
		{name: "the key", q: Query{Keys: Place{Unit: "postgresql@15-main"}}, recorded: shop, want: main},
	} {
		if step.q.Group = "orders"; step.add != "" {
			write(step.add, step.text)
		}
		if got, err := PostgreSQL.unit(step.q, step.recorded); got != step.want && !strings.HasSuffix(fmt.Sprint(err), step.want) {
			t.Errorf("%s: got %q, %v; want %q", step.name, got, err, step.want)
		}
	}
}

func TestPlacesOnRedHat(t *testing.T) {
	for unit, data := range map[string]string{"postgresql-17.service": "/var/lib/pgsql/17/data", "postgresql.service": "/var/lib/pgsql/data"} {
		machine(t)(data+"/PG_VERSION", "")
		if got, err := PostgreSQL.Find(Query{NoSystemd: true}); got.Unit != unit || got.Data != data || err != nil {
			t.Errorf("%s: %+v, %v", unit, got, err)
		}
		if got, _ := cluster(unit, "Environment=PGDATA=/srv/pg/ A=b\nExecStart={ argv[]=/bin/postgres -D ${PGDATA} ; }"); got.Data != "/srv/pg" {
			t.Errorf("%s with its own PGDATA: %+v", unit, got)
		}
	}
}

func TestAStoppedServerIsWhereItWasUnlessItsConfigurationChanged(t *testing.T) {
	write := machine(t)
	seen, said := Place{"mariadb.service", "/compiled", "/argument", 3307}, Place{Socket: "/overridden"}
	record, _ := json.Marshal(Found{Place: seen, Configured: said})
	for name, row := range map[string]struct {
		record           string
		says, keys, want Place
	}{
		"unchanged":    {string(record), said, Place{}, seen},
		"edited":       {string(record), Place{Data: "/new"}, Place{}, Place{Data: "/new"}.or(seen)},
		"a key":        {string(record), said, Place{Port: 9}, Place{Port: 9}.or(seen)},
		"another unit": {string(record), said, Place{Unit: "b"}, Place{"b.service", "/var/lib/mysql", "/overridden", 3306}},
		"damaged":      {string(record[:40]), said, Place{}, Place{"mariadb.service", "/var/lib/mysql", "/overridden", 3306}},
	} {
		write("record", row.record)
		k := MariaDB
		k.configured = func(_, _ string) (Place, error) { return row.says, nil }
		if got, err := k.Find(Query{Keys: row.keys, Record: root + "record", NoSystemd: true}); got.Place != row.want || err != nil {
			t.Errorf("%s: got %+v, %v; want %+v", name, got, err, row.want)
		}
	}
}

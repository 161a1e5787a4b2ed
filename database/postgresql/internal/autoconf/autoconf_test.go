package autoconf

import (
	"testing"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestEditsLeaveTheOperatorsLinesAlone(t *testing.T) {
	const operators = "restore_command = 'cp a b'\n"
	dir := datadir.Dir(t.TempDir())
	must(t, dir.Write(datadir.SettingsFile, operators+"Port=1"))
	expect := func(err error, want string) {
		t.Helper()
		if got, _ := dir.Read(datadir.SettingsFile); err != nil || string(got) != operators+want {
			t.Fatalf("the file has %q, want %q: %v", got, operators+want, err)
		}
	}
	f := In(dir)
	restore := f.Snapshot([]string{"port"})
	for range 2 {
		expect(f.BlockArchive(true), "Port=1\nrestore_command = '"+NoArchive+"'\n")
	}
	expect(f.BlockArchive(false), "Port=1\n")
	expect(f.Configure(Set("port", "2"), Set("cluster_name", "")), "port = '2'\ncluster_name = ''\n")
	expect(restore(t.Context()), "cluster_name = ''\nPort=1\n")
}

func TestAnOperatorsReadOnlyIsNoDrain(t *testing.T) {
	f := In(datadir.Dir(t.TempDir()))
	for value, want := range map[string]bool{"true": false, DrainValue: true} {
		if must(t, f.Configure(Set("default_transaction_read_only", value))); f.Draining() != want {
			t.Errorf("with %s, Draining is %v", value, !want)
		}
	}
}

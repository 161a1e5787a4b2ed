package limits

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/install"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOnlyALoweredLimitIsOverridden(t *testing.T) {
	dir, bin := datadir.Dir(t.TempDir()), t.TempDir()
	for name, script := range map[string]string{
		"postgres":       "echo 50",
		"pg_controldata": `printf '\nmax_%s setting: %s' connections 50 worker_processes 8 wal_senders 10 prepared_xacts 0 locks_per_xact 64`,
	} {
		must(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	}
	const operators = "max_locks_per_transaction = '50'\n"
	must(t, dir.Write(datadir.SettingsFile, operators))
	o := Of(dir, install.New(install.Options{Data: dir, Dir: bin}))
	short, err := o.Shortfalls(t.Context())
	must(t, err)
	must(t, o.Write(short))
	if got, _ := dir.Read(datadir.SettingsFile); string(got) != operators+"max_locks_per_transaction = 64"+Mark {
		t.Errorf("for the start the file has %q", got)
	}
	must(t, o.Write(nil))
	if got, _ := dir.Read(datadir.SettingsFile); string(got) != operators {
		t.Errorf("afterwards it has %q", got)
	}
}

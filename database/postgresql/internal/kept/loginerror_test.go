package kept

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestAFailedLoginNamesItsCauseOnce(t *testing.T) {
	config, err := pgconn.ParseConfig("host=127.0.0.1 sslmode=prefer")
	if err != nil {
		t.Fatal(err)
	}
	cause := errors.New("no route to host")
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) { return nil, cause }
	_, err = Ordinary(t.Context(), config)
	if !errors.Is(err, cause) || strings.Count(err.Error(), cause.Error()) != 1 || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %q, want one line with one %q", err, cause)
	}
}

func TestWhatALoginLacks(t *testing.T) {
	const sharedFile = `could not open file "global/pg_filenode.map"`
	for name, row := range map[string]struct {
		code, file, message string
		want                Part
	}{
		"a segment was deleted":        {"58P01", "dsm_impl.c", "", SharedMemory},
		"a segment is forbidden":       {"42501", "dsm_impl.c", "", SharedMemory},
		"no descriptor for a segment":  {"53000", "dsm_impl.c", "", 0},
		"no room for a segment":        {"53100", "dsm_impl.c", "", 0},
		"no memory for a segment":      {"53200", "dsm_impl.c", "", 0},
		"a shared file was deleted":    {"58P01", "relmapper.c", sharedFile, SharedFile},
		"a shared file fails once":     {"58030", "relmapper.c", sharedFile, 0},
		"one database lacks a file":    {"58P01", "relmapper.c", `could not open file "base/5/pg_filenode.map"`, 0},
		"a library is missing":         {"58P01", "dfmgr.c", "", Library},
		"the role may not connect":     {"42501", "postinit.c", `permission denied for database "global/"`, 0},
		"the server starts or stops":   {"57P03", "postmaster.c", "", 0},
		"all connections are occupied": {"53300", "proc.c", "", 0},
	} {
		if got := Lacks(loginError{&pgconn.PgError{Code: row.code, File: row.file, Message: row.message}}); got != row.want {
			t.Errorf("%s: got %d, want %d", name, got, row.want)
		}
	}
}

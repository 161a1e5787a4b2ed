package dbsearch

import (
	"context"
	"io"
	"maps"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

func TestALineBreakInAValueAddsNoSetting(t *testing.T) {
	got := target{settings: `["dynamic_library_path=a", "local_preload_libraries=b\nwork_mem=1"]`}.parseSettings()
	want := map[string]string{"dynamic_library_path": "a", "local_preload_libraries": "b\nwork_mem=1"}
	if !maps.Equal(got, want) {
		t.Errorf("the settings are %q, want %q", got, want)
	}
}

func TestAPassEndsWhenVisitsKeepMissing(t *testing.T) {
	for name, row := range map[string]struct {
		err            error
		standby, stays bool
	}{
		"the login hangs":    {errTooSlow, true, false},
		"the session dies":   {io.ErrUnexpectedEOF, true, false},
		"the server is full": {&pgconn.PgError{Code: "53300"}, true, true},
		"on the primary":     {errTooSlow, false, true},
	} {
		server := Server{Standby: row.standby}
		server.Login = func(context.Context, string, map[string]string) (*pgsql.Session, error) { return nil, row.err }
		r := result{done: true}
		for visits := 1; visits <= maxMisses+1; visits++ {
			if r.visit(t.Context(), server, target{database: "shop"}); r.done != (row.stays || visits <= maxMisses) {
				t.Errorf("%s: after %d visits, done is %v", name, visits, r.done)
			}
		}
	}
}

package postgresql

import (
	"fmt"
	"os"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/test/kit/tier"
)

func TestAnIdleTransactionMayCommitOnceItHasWritten(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	const access = "local all,replication all peer\nhost all app 127.0.0.1/32 trust\n"
	must(t, os.WriteFile(a.pg.o.Data+"/pg_hba.conf", []byte(access), 0o600))
	a.promote()
	c, err := pgconn.Connect(a.ctx(), fmt.Sprintf("host=127.0.0.1 port=%d user=app dbname=postgres", a.pg.o.Port))
	must(t, err)
	defer c.Close(a.ctx())
	for _, step := range []struct {
		statement string
		writes    bool
	}{
		{"BEGIN", false},
		{"CREATE TEMPORARY TABLE scratch (n int)", true},
		{"COMMIT", false},
	} {
		must(t, c.Exec(a.ctx(), step.statement).Close())
		all, err := a.Sessions(a.ctx())
		if must(t, err); len(all) != 1 || all[0].Writes != step.writes || all[0].Exempt {
			t.Errorf("after %s: %+v", step.statement, all)
		}
	}
}

package mysqlclients

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/rehearsal"
	"github.com/solevip/solevip/internal/problem"
)

const (
	sevenRows = "(SELECT 1 AS n UNION ALL SELECT 2 UNION ALL SELECT 3 UNION ALL SELECT 4 UNION ALL SELECT 5 " +
		"UNION ALL SELECT 6 UNION ALL SELECT 7)"
	// sortOnDisk sorts 49 kB in a buffer of 32 kB.
	sortOnDisk = "/*M! SET STATEMENT sort_buffer_size = 32768, max_sort_length = 1024 FOR */ " +
		"SELECT /*+ SET_VAR(sort_buffer_size = 32768) SET_VAR(max_sort_length = 1024) */ a.n FROM " +
		sevenRows + " AS a, " + sevenRows + " AS b ORDER BY CAST(CONCAT(a.n, b.n) AS BINARY(1000)) LIMIT 48, 1"

	tempFilesEvery = 9 * time.Second
)

// fileErrors are those of a file that can't be created or written, and of a refused innodb_tmpdir.
var fileErrors = []uint16{1, 3, 1004, 1021, 1026, 1030, 1114, 1231}

// WriteTempFiles has the server itself write to its temporary directories, as large transactions, sorts
// and ALTER TABLE do. So the result covers its rights, its unit's sandbox and a full disk.
func (r *Rehearsal) WriteTempFiles(ctx context.Context, c Conn) ([]dbstate.Finding, error) {
	return r.tempFiles.Get("", tempFilesEvery, func() (found []dbstate.Finding, _ error) {
		rows, err := c.Rows(ctx, "SELECT @@global.tmpdir AS tmpdir, @@global.innodb_tmpdir AS innodb_tmpdir")
		if err != nil {
			return nil, err
		}
		for _, try := range []struct{ variable, statement string }{
			{"tmpdir", sortOnDisk}, {"innodb_tmpdir", "SET SESSION innodb_tmpdir = @@global.innodb_tmpdir"},
		} {
			dirs := rows[0][try.variable]
			for range strings.FieldsFuncSeq(dirs, func(r rune) bool { return r == ':' }) { // the server takes turns
				_, err := c.Rows(ctx, try.statement)
				if number := r.ErrorNumber(err); slices.Contains(fileErrors, number) {
					found = append(found, rehearsal.Lacks(problem.ClientRefused, try.variable,
						fmt.Sprintf("large statements would fail: the server can't write to its %s %s (error %d)",
							try.variable, dirs, number),
						"create that directory for the server's user, or free space in it"))
					break
				} else if err != nil {
					return nil, err
				}
			}
		}
		return found, nil
	})
}

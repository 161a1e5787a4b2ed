package mysqlbase

import (
	"errors"
	"testing"

	"github.com/go-sql-driver/mysql"
)

func TestAnErrorNamesItsStatementAndNoSecret(t *testing.T) {
	const cause = ": the server closed the connection (invalid connection)"
	for statement, want := range map[string]string{
		"SELECT variable_name AS name FROM information_schema.global_status\nWHERE 1": "query of information_schema.global_status",
		"CREATE USER a IDENTIFIED BY 'far FROM home'":                                 "CREATE USER a",
		"SELECT @@global.read_only AS read_only":                                      "query of the server's variables",
		HeartbeatCommit:                                                               "COMMIT",
	} {
		err := new(Session).ended(t.Context(), statement, mysql.ErrInvalidConn)
		if err.Error() != want+cause || !errors.Is(err, mysql.ErrInvalidConn) {
			t.Errorf("%s: %v", statement, err)
		}
	}
}

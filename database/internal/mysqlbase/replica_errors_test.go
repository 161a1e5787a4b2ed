package mysqlbase

import "testing"

func TestAnAppliersErrorKeepsItsNumberAndTable(t *testing.T) {
	for _, row := range []struct{ name, number, message, want string }{
		{"a row", "1062", "Could not execute Write_rows_v1 event on table shop.orders; Duplicate entry 'MARKER' for key 'PRIMARY'", "error 1062 (Duplicate entry) on table shop.orders"},
		{"a worker of MySQL", "1032", "Worker 1 failed executing transaction 'ab-12:7' at source log binlog.000002, end_log_pos 9; Could not execute Update_rows event on table a.b; MARKER", "error 1032 (Can't find record) on table a.b"},
		{"a missing table", "1146", "Error executing row event: 'Table 'a.b' doesn't exist'", "error 1146 (No such table) on table a.b"},
		{"a statement", "1366", "Error 'Incorrect value: 'MARKER'' on query. Default database: ''. Query: 'insert into `a`.`b`(c) values ('MARKER')'", "error 1366 on table a.b"},
		{"a value with the server's words", "1064", "Error 'x' on query. Query: 'INSERT\nCould not execute Write_rows event on table MARKER;'", "error 1064"},
	} {
		status := map[string]string{"last_sql_error": row.message, "last_sql_errno": row.number}
		withholdErrors(status)
		if got := status["last_sql_error"]; got != row.want || ApplierMessage(status).Reveal() != row.message {
			t.Errorf("%s: %q, want %q", row.name, got, row.want)
		}
	}
}

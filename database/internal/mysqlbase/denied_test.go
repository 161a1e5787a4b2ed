package mysqlbase

import (
	"testing"

	"github.com/go-sql-driver/mysql"
)

func TestEveryAnswerToAnUnknownAccountIsADenial(t *testing.T) {
	for number, want := range map[uint16]bool{1045: true, 1130: true, 1524: true, 1040: false} {
		if got := Denied(&mysql.MySQLError{Number: number}); got != want {
			t.Errorf("error %d: denied is %t", number, got)
		}
	}
}

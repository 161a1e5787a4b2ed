package unit

import (
	"testing"

	"github.com/solevip/solevip/database"
)

// PostgreSQL's user decides which directory of programs the drop-in names.
func TestNoPathAddsALineToTheDropIn(t *testing.T) {
	for path, want := range map[string]bool{
		"/usr/pgsql-17/bin": true, "/a\rUser=root\r/bin": false, "/a\n": false, "/a;b": false,
	} {
		if err := Named("postgresql").Literal(database.Plan{}, path); (err == nil) != want {
			t.Errorf("%q: %v", path, err)
		}
	}
}

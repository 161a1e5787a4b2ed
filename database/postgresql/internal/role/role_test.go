package role

import (
	"errors"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/sqltest"
)

// Nodes of different releases compare verifiers, so the salt must never change.
func TestTheVerifierOfAPasswordIsFixed(t *testing.T) {
	const want = "SCRAM-SHA-256$4096:eH+idJCQWf2yjmH0cjSmdg==$qbrPkKUI7c+KygeIc1NYKMkvI2N5eo9qt1ujNO/egIw=:rlIQ4UgoIFRh6/7zqzoYmJgDtNhE5cFftC48cEnQCLw="
	if got := Verifier("pencil"); got != want {
		t.Error(got)
	}
}

func TestThePasswordIsReadOnlyFromATable(t *testing.T) {
	for kind, want := range map[string]string{"r": "secret", "v": ""} {
		c := sqltest.Session{"SELECT relkind": {{{"relkind": kind}}}, "SELECT password": {{{"password": "secret"}}}}
		if got, err := PasswordInTable(t.Context(), c); got != want || err != nil {
			t.Errorf("relkind %s: %q, %v", kind, got, err)
		}
	}
	if _, err := PasswordInTable(t.Context(), sqltest.Session{}); !errors.Is(err, database.ErrNotSetUp) {
		t.Errorf("without the relation: %v", err)
	}
}

package postgresql

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestKeptDataNeedTheAccountOrAStream(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a, kept := newNode(t, "a"), database.Plan{Managed: true, Kept: true}
	a.promote()
	_, err := a.Setup(a.ctx(), kept)
	must(t, err)
	a.do("DROP SCHEMA solevip CASCADE")
	if _, err := a.Setup(a.ctx(), kept); err == nil || !strings.Contains(err.Error(), "not streaming") {
		t.Errorf("without the account: %v", err)
	}
}

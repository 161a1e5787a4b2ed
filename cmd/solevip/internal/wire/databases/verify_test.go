package databases

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/verify"
)

type readableDriver struct{ database.Driver }

func (readableDriver) Source() verify.Source { return struct{ verify.Source }{} }

func TestOnlyMembersOfTheGroupCompareItsData(t *testing.T) {
	options := &daemon.Database{Peers: []dbstate.Peer{{Node: "db1"}, {Node: "db2"}}}
	b := &Builder{env: &startup.Env{Node: "db1", Log: slog.New(slog.DiscardHandler)},
		servers: map[string]server{"orders": {driver: readableDriver{}, options: options}, "lost": {options: options}}}
	o := b.transferOptions()
	for _, row := range []struct {
		group, node string
		reads       bool
		refusal     string // of a comparison
	}{
		{"orders", "db2", true, "still starting"},
		{"orders", "web1", false, "web1 is not a member of group orders"},
		{"lost", "db2", false, "db1 has no database"},
		{"unknown", "db2", false, "db1 has no database"},
	} {
		if source, err := o.Source(row.group, row.node); (source != nil) != row.reads || (err == nil) != row.reads {
			t.Errorf("%s reads %s: %v, %v", row.node, row.group, source, err)
		}
		_, err := o.Verify(t.Context(), row.group, row.node, verify.Request{}, nil)
		if err == nil || !strings.Contains(err.Error(), row.refusal) {
			t.Errorf("%s compares %s: %v", row.node, row.group, err)
		}
	}
}

package databases

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/logincheck"
)

var errAsked = errors.New("the server was asked")

type askedDriver struct{ database.Driver }

func (askedDriver) Logins(context.Context) (logincheck.Facts, error) {
	return logincheck.Facts{}, errAsked
}

func TestOnlyMembersOfTheGroupGetItsKeys(t *testing.T) {
	options := &daemon.Database{Peers: []dbstate.Peer{{Node: "db1"}, {Node: "db2"}}}
	b := &Builder{env: &startup.Env{Node: "db1", Log: slog.New(slog.DiscardHandler)},
		servers: map[string]server{"orders": {driver: askedDriver{}, options: options}}}
	for node, want := range map[string]bool{"db2": true, "web1": false} {
		if _, err := b.sendKeys(t.Context(), "orders", node); err == nil || errors.Is(err, errAsked) != want {
			t.Errorf("%s: %v", node, err)
		}
	}
}

package databases

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/clientwatch"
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

func TestOnlyMembersOfTheGroupGetItsClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options := &daemon.Database{Peers: []dbstate.Peer{{Node: "db1"}, {Node: "db2"}}}
		options.Clients = clientwatch.New(clientwatch.Options{})
		b := &Builder{env: &startup.Env{Node: "db1"},
			servers: map[string]server{"orders": {driver: askedDriver{}, options: options}}}
		for node, want := range map[string]bool{"db2": true, "web1": false} {
			request := clients.Request{Addrs: []netip.Addr{netip.MustParseAddr("10.0.0.9")}}
			before := options.Clients.List().Version()
			_, err := b.sendClients(t.Context(), "orders", node, request)
			if wasAsked := options.Clients.List().Version() != before; err == nil || wasAsked != want {
				t.Errorf("%s: the watcher was asked: %v, %v", node, wasAsked, err)
			}
		}
	})
}

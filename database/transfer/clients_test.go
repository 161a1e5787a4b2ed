package transfer

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/solevip/solevip/database/clients"
)

func TestOnlyMembersGetTheListOfClients(t *testing.T) {
	asks, outsider := pair(t, nil, func(o *Options) {
		o.Clients = func(_ context.Context, group, node string, r clients.Request) (clients.List, error) {
			if group != "or/ders" {
				return clients.List{}, errors.New("not a member")
			}
			return clients.List{Lacks: []string{node, r.Version}}, nil
		}
	})
	defer asks.Close()
	request := clients.Request{Version: "7"}
	got, err := asks.GetClients(t.Context(), "db1", "or/ders", request)
	if err != nil || !slices.Equal(got.Lacks, []string{"db2", "7"}) {
		t.Errorf("a member got %+v, %v", got, err)
	}
	if got, err := asks.GetClients(t.Context(), "db1", "stock", request); err == nil {
		t.Errorf("a node outside of the group got %+v", got)
	}
	if got, err := outsider.GetClients(t.Context(), "db1", "or/ders", request); err == nil {
		t.Errorf("a node of another cluster got %+v", got)
	}
}

package dbinit

import (
	"context"
	"fmt"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

type runningServer struct{ Server }

func (runningServer) Check(context.Context) dbstate.State { return dbstate.State{Up: true} }

func TestOnlyTheFirstInitRefusesThePortOfAProxy(t *testing.T) {
	i := Init{For: database.Plan{Node: "a"}, Server: runningServer{}, Port: 6033, BackendPort: 3306}
	if err := i.unready(t.Context(), &api.Database{}); fmt.Sprint(err) != "database.port is 6033, but the server uses 3306" {
		t.Errorf("a new group: %v", err)
	}
	if err := i.unready(t.Context(), &api.Database{Primary: "a", Server: &api.DatabaseServer{Up: true}}); err != nil {
		t.Errorf("an existing pair: %v", err)
	}
}

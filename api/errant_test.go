package api_test

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
)

type nodeWithRows struct{ node }

func (*nodeWithRows) Errant(context.Context, api.ErrantRequest) (api.ErrantAnswer, error) {
	return api.ErrantAnswer{Errant: "a row"}, nil
}

func TestOnlyTheControlSocketGivesRows(t *testing.T) {
	for name, row := range map[string]struct {
		handler       http.Handler
		want, refusal string
	}{
		"root":                  {api.Handler(&nodeWithRows{}), "a row", ""},
		"a member of the group": {api.ReadOnly(api.Handler(&nodeWithRows{})), "", "only root may read the rows"},
	} {
		dir := t.TempDir()
		l, err := net.Listen("unix", api.Socket(dir))
		if err != nil {
			t.Fatal(err)
		}
		server := http.Server{Handler: row.handler}
		go server.Serve(l)
		a, err := api.NewClient(dir).Errant(t.Context(), api.ErrantRequest{Group: "orders"})
		if a.Errant != row.want || (err == nil) != (row.refusal == "") || err != nil && !strings.Contains(err.Error(), row.refusal) {
			t.Errorf("%s: %+v, %v", name, a, err)
		}
		server.Close()
	}
}

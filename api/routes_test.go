package api_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
)

// released is what each method of a client sends for an empty request. Commands and daemons of
// different releases work together only while these stay as they are.
var released = map[string]string{
	"Status":          `GET /v1/status`,
	"Watch":           `GET /v1/watch`,
	"Reload":          `POST /v1/reload {}`,
	"Switchover":      `POST /v1/switchover {"group":""}`,
	"OutOfService":    `POST /v1/standby {"node":"","on":false,"operator":""}`,
	"Drain":           `POST /v1/drain {"step":"","operator":""}`,
	"RunningWork":     `POST /v1/work {}`,
	"FenceTest":       `POST /v1/fence/test {"node":"","operator":""}`,
	"FenceOff":        `POST /v1/fence/off {"node":"","operator":"","reason":""}`,
	"FenceUnfence":    `POST /v1/fence/unfence {"node":"","operator":""}`,
	"FenceConfirm":    `POST /v1/fence/confirm {"node":"","operator":"","reason":""}`,
	"Maintenance":     `POST /v1/maintenance {"on":false,"operator":""}`,
	"ChangeCluster":   `POST /v1/cluster {"do":"","node":""}`,
	"LedgerExport":    `GET /v1/ledger/export`,
	"LedgerSeal":      `POST /v1/ledger/seal {"operator":""}`,
	"LedgerUnseal":    `POST /v1/ledger/unseal {"operator":""}`,
	"LedgerGC":        `POST /v1/ledger/gc`,
	"LedgerConfirm":   `POST /v1/ledger/confirm {"operator":"","reason":""}`,
	"AcceptLoss":      `POST /v1/database/entrust {"group":"","operator":"","reason":""}`,
	"CheckAcceptLoss": `POST /v1/database/check-entrust {"group":"","operator":"","reason":""}`,
	"Rebuild":         `POST /v1/database/rebuild {"group":""}`,
	"CheckRebuild":    `POST /v1/database/check-rebuild {"group":""}`,
	"Vouch":           `POST /v1/database/vouch {"group":"","operator":""}`,
	"Dismiss":         `POST /v1/database/dismiss {"group":"","operator":""}`,
	"Detach":          `POST /v1/database/detach {"group":"","operator":""}`,
	"Errant":          `POST /v1/database/extra {"group":""}`,
	"Verify":          `POST /v1/database/verify {"group":""}`,
}

// echo refuses a request with the request's own text. It gives the status if that is not the one
// under test, because a reload begins with it.
func echo(givesStatus bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if givesStatus && r.URL.Path == "/v1/status" {
			fmt.Fprint(w, "{}")
			return
		}
		var body []byte
		if r.Body != nil {
			body, _ = io.ReadAll(r.Body)
		}
		w.WriteHeader(http.StatusConflict)
		fmt.Fprintf(w, `{"error": %q}`, strings.TrimSpace(r.Method+" "+r.URL.RequestURI()+" "+string(body)))
	}
}

func clientOf(t *testing.T, h http.Handler) *api.Client {
	c := api.NewClient(t.TempDir())
	c.SetTransport(inMemory{h})
	return c
}

// sendEmpty calls a method with an empty request, and returns its error.
func sendEmpty(ctx context.Context, c *api.Client, name string) error {
	method := reflect.ValueOf(c).MethodByName(name)
	in := []reflect.Value{reflect.ValueOf(ctx)}
	for len(in) < method.Type().NumIn() {
		in = append(in, reflect.Zero(method.Type().In(len(in))))
	}
	out := method.Call(in)
	err, _ := reflect.TypeAssert[error](out[len(out)-1])
	return err
}

// The second client's daemon is a handler whose node is the first client. So the same text arrives
// only if the handler passes each route to the method that sends it.
func TestRoutesStayAsReleased(t *testing.T) {
	node := reflect.TypeFor[api.Node]()
	if node.NumMethod() != len(released) {
		t.Errorf("a node has %d methods, and %d routes are pinned", node.NumMethod(), len(released))
	}
	for name, want := range released {
		direct := clientOf(t, echo(name != "Status"))
		for way, c := range map[string]*api.Client{"sent": direct, "served": clientOf(t, api.Handler(direct))} {
			err := sendEmpty(t.Context(), c, name)
			if e, ok := errors.AsType[*api.Error](err); !ok || e.What != want {
				t.Errorf("%s is %s as %v, want %s", name, way, err, want)
			}
		}
	}
}

func TestStatusCodesStayAsReleased(t *testing.T) {
	for name, row := range map[string]struct {
		handler http.Handler
		want    int
		body    string
	}{
		"success":       {api.Handler(&node{}), http.StatusOK, `{}`},
		"refusal":       {api.Handler(&node{err: errors.New("no")}), http.StatusConflict, `{"error":"no"}`},
		"status socket": {api.ReadOnly(api.Handler(&node{})), http.StatusForbidden, `{"error":"permission denied`},
	} {
		w := httptest.NewRecorder()
		row.handler.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/v1/fence/unfence", strings.NewReader("{}")))
		if w.Code != row.want || !strings.HasPrefix(w.Body.String(), row.body) {
			t.Errorf("%s: %d %s", name, w.Code, w.Body)
		}
	}
}

package reload

import (
	"encoding/json"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
)

func TestOnlyThePreviousReleaseReloadsIntoThisOne(t *testing.T) {
	for name, row := range map[string]struct {
		drains  bool
		upgrade *api.Upgrade
		want    string
	}{
		"0.4.0":                     {false, nil, "the running daemon is older than solevip 0.5.0"},
		"0.5.0":                     {true, nil, ""},
		"0.5.0 beside 0.4.0":        {true, &api.Upgrade{Version: 5, To: 6}, "another node of the cluster is older"},
		"this release beside 0.5.0": {true, &api.Upgrade{Version: 6, To: arbiter.Version}, ""},
		"this release, waiting":     {true, &api.Upgrade{Version: 5, To: arbiter.Version}, ""},
	} {
		mux, dir := http.NewServeMux(), t.TempDir()
		mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(api.Status{Upgrade: row.upgrade})
		})
		if row.drains {
			mux.HandleFunc("POST /v1/drain", func(http.ResponseWriter, *http.Request) {
				t.Error("a drain was asked for")
			})
		}
		l, err := net.Listen("unix", api.Socket(dir))
		if err != nil {
			t.Fatal(err)
		}
		server := http.Server{Handler: mux}
		go server.Serve(l)
		got := TooOld(t.Context(), "solevip.yaml", dir)
		if (got == nil) != (row.want == "") || got != nil && !strings.Contains(got.Error(), row.want) {
			t.Errorf("%s: %v", name, got)
		}
		server.Close()
	}
	if got := TooOld(t.Context(), "solevip.yaml", t.TempDir()); got != nil {
		t.Errorf("without a daemon: %v", got)
	}
}

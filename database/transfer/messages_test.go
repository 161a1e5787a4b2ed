package transfer

import (
	"net/http"
	"slices"
	"strings"
	"testing"
)

func TestOnlyPeersGetSettings(t *testing.T) {
	asks, outsider := pair(t, nil)
	var got []string
	if err := asks.GetSettings(t.Context(), "db1", "or/ders", &got); err != nil || !slices.Equal(got, []string{"or/ders"}) {
		t.Errorf("a peer got %q, %v", got, err)
	}
	if err := outsider.GetSettings(t.Context(), "db1", "or/ders", &got); err == nil {
		t.Error("a node of another cluster got settings")
	}
	if err := outsider.GetContents(t.Context(), "db1", "orders", &got); err == nil || strings.Contains(err.Error(), "too old") {
		t.Errorf("a node of another cluster asked for the contents: %v", err)
	}
	if _, err := asks.send(t.Context(), "db1", "settings", http.MethodGet, "/v1/unknown", nil); err == nil || !strings.Contains(err.Error(), "too old") {
		t.Errorf("a route that the peer lacks: %v", err)
	}
}

func TestSourceOfKeysLearnsWhoAsks(t *testing.T) {
	asks, outsider := pair(t, nil)
	var got []string
	if err := outsider.GetKeys(t.Context(), "db1", "orders", &got); err == nil || got != nil {
		t.Errorf("a node of another cluster got %q", got)
	}
	if err := asks.GetKeys(t.Context(), "db1", "orders", &got); !slices.Equal(got, []string{"orders", "db2"}) {
		t.Errorf("a peer got %q, %v", got, err)
	}
}

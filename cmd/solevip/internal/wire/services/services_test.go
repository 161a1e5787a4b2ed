package services

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/internal/service"
)

func TestCallsThatHangShareOneBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, began := &NewTimeouts("", true).budget, time.Now()
		for range 3 {
			_, err := within(t.Context(), b, func(context.Context) (int, error) {
				<-t.Context().Done()
				return 0, nil
			})
			if !errors.Is(err, errSlow) {
				t.Errorf("got %v", err)
			}
		}
		if took := time.Since(began); took != hurriedBudget {
			t.Errorf("took %v", took)
		}
	})
}

func TestRetryEndsWithTheFirstSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		retry(t.Context(), slog.New(slog.DiscardHandler), "", func(context.Context) error {
			if calls++; calls < 3 {
				return errSlow
			}
			return nil
		})
		if calls != 3 {
			t.Errorf("%d calls", calls)
		}
	})
}

func TestAnAgentThatFailsKeepsItsSavedTimeouts(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("OCF_ROOT", dir)
	for saved, want := range map[string]time.Duration{`{"acme:Gone": {"stop": 7}}`: 7, `{"acme:Gone": {"st`: 0, "null": 0} {
		if err := os.WriteFile(NewTimeouts(dir, false).file(), []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := NewTimeouts(dir, false).Lookup(t.Context())(service.Agent{Provider: "acme", Type: "Gone"})
		if got.Stop != want || (err == nil) != (want > 0) {
			t.Errorf("%s: got %v, %v", saved, got.Stop, err)
		}
	}
}

package conflict

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
)

type brokenNetwork struct {
	asked   [][]string
	listens int
}

func (n *brokenNetwork) Ask(groups ...string) error {
	n.asked = append(n.asked, groups)
	return errors.New("link is down")
}

func (n *brokenNetwork) AddressConflicts(context.Context, func(string, claim.AddressConflict)) error {
	n.listens++
	return errors.New("link is down")
}

func TestProberBatchesAndSurvivesErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &brokenNetwork{}
		p := NewProber(n, slog.New(slog.DiscardHandler))
		go p.Run(t.Context())
		go p.Listen(t.Context(), nil)
		for _, group := range []string{"a", "b", "c"} {
			p.Probe(group)
			time.Sleep(batchWindow * 2 / 3)
		}
		synctest.Sleep(retryPause)
		if len(n.asked) < 2 || fmt.Sprint(n.asked[:2]) != "[[a b] [c]]" || n.listens != 2 {
			t.Errorf("probed %v, listened %d times", n.asked, n.listens)
		}
	})
}

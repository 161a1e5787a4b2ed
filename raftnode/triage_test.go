package raftnode

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
)

func TestTriageServesTheOldestLeaseFirstAndHoldsChallengersBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		door := &triage{span: 250 * time.Millisecond}
		ask := func(s standing) <-chan bool {
			admitted := make(chan bool, 1)
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
				defer cancel()
				admitted <- door.enter(ctx, func() standing { return s })
			}()
			synctest.Wait()
			return admitted
		}
		for range alwaysAdmitted {
			<-ask(standing{})
			door.begin()
		}
		standby, young, old := ask(standing{}), ask(standing{true, time.Now()}), ask(standing{true, time.Now().Add(-time.Hour)})
		door.leave(true)
		if s, y, o := <-standby, <-young, <-old; s || y || !o {
			t.Errorf("one place went to the standby: %v, the young lease: %v, the old one: %v", s, y, o)
		}

		for range alwaysAdmitted {
			door.leave(true)
		}
		time.Sleep(wire.ComeBack)
		if <-ask(standing{}) || !<-ask(standing{true, time.Now()}) {
			t.Error("a holder that was turned away doesn't come before its challenger")
		}
		time.Sleep(closedFor)
		if !<-ask(standing{}) {
			t.Error("a challenger is held back for ever")
		}
	})
}

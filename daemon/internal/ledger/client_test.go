package ledger

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// moody is a ledger that gives each answer once, and the last one for ever.
type moody struct {
	Backend
	answers []error
	asked   int
}

func (m *moody) Propose(context.Context, arbiter.Command) (arbiter.Record, error) {
	err := m.answers[min(m.asked, len(m.answers)-1)]
	m.asked++
	return arbiter.Record{Index: uint64(m.asked)}, err
}

func clientOf(t *testing.T, l Backend) (*Client, *[]uint64) {
	learnt := &[]uint64{}
	return NewClient(t.Context(), l, 3*time.Second, slog.New(slog.DiscardHandler), func(r arbiter.Record) {
		*learnt = append(*learnt, r.Index)
	}), learnt
}

func TestAnOutcomeIsProposedUntilThereIsAnAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost := errors.New("no answer")
		for name, tt := range map[string]struct {
			answers []error
			asked   int
			learnt  int
		}{
			"agreed at last":        {[]error{lost, lost, nil}, 3, 1},
			"refused at last":       {[]error{lost, &arbiter.Refusal{Code: arbiter.Stale}}, 2, 0},
			"agreed the first time": {[]error{nil}, 1, 1},
		} {
			m := &moody{answers: tt.answers}
			c, learnt := clientOf(t, m)
			c.SetNewest(arbiter.Record{Version: arbiter.Version})
			c.Conclude(t.Context(), arbiter.Report{})
			if m.asked != tt.asked || len(*learnt) != tt.learnt {
				t.Errorf("%s: asked %d times, learnt %v", name, m.asked, *learnt)
			}
		}
	})
}

func TestCommandsThatTellWhenAreStamped(t *testing.T) {
	for _, c := range []arbiter.Command{
		arbiter.Intent{}, arbiter.Clear{}, arbiter.Report{}, arbiter.Attest{}, arbiter.Identify{}, arbiter.Order{}, arbiter.Maintain{}, arbiter.Unfence{}, arbiter.ReportPowerOn{},
		arbiter.Witness{}, arbiter.Cycle{}, arbiter.Cycled{},
	} {
		if got := Stamp(c); reflect.TypeOf(got) != reflect.TypeOf(c) || reflect.ValueOf(got).FieldByName("At").Int() == 0 {
			t.Errorf("%T came out as %T, %+v", c, got, got)
		}
	}
	renewal := arbiter.Renew{Boot: arbiter.Boot{Node: "db1"}}
	if got := Stamp(renewal); !reflect.DeepEqual(got, renewal) {
		t.Errorf("a beat, which has no time, came out as %+v", got)
	}
}

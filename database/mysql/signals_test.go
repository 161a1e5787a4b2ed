package mysql

import (
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/test/kit/tier"
)

func (n *node) signalSubject() drivertest.SignalSubject {
	return drivertest.SignalSubject{
		Client: n.client,
		NewDriver: func() database.Driver {
			s, err := New(*n.o)
			must(n.t, err)
			n.t.Cleanup(s.Stop)
			return s
		},
		SetUnlogged: func(d database.Driver) {
			c, err := d.(*Server).host.Session(n.ctx)
			must(n.t, err)
			defer c.Close()
			unlock := func() error { return c.Exec(n.ctx, "ALTER USER app@localhost ACCOUNT UNLOCK") }
			must(n.t, c.Discreetly(n.ctx, unlock))
		},
	}
}

func TestSignals(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newServer(t, "")
	must(t, n.Promote(n.ctx, false))
	for _, story := range drivertest.SignalStories {
		t.Run(story.Name, func(t *testing.T) { story.Play(drivertest.NewSignalProbe(t, n.signalSubject())) })
	}
	t.Run("statements that aren't counted", func(t *testing.T) {
		n.do("UPDATE performance_schema.setup_instruments SET enabled = 'NO' WHERE name = 'statement/sql/insert'")
		p := drivertest.NewSignalProbe(t, n.signalSubject())
		p.Script("SET sql_log_bin = 0", "INSERT INTO shop.orders (id) VALUES (-1)")
		p.Expect("such a write", "bypassed")
	})
}

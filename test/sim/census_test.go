package sim

import (
	"context"

	"github.com/solevip/solevip/database/dbstate"
)

func (d *statements) Census(ctx context.Context, _ bool) (dbstate.Census, error) {
	var c dbstate.Census
	if err := d.now(ctx, "census", func() error {
		for _, r := range d.s.replicas() {
			replica := dbstate.Client{Addr: r.n.address}
			c.Sessions = append(c.Sessions, dbstate.ClientSession{Client: replica, Port: replicaPort, Exempt: true})
		}
		return nil
	}); err != nil {
		return dbstate.Census{}, err
	}
	return c, nil
}

package arbitertest

import (
	"context"
	"time"
)

// Outage is a time in which a node that renews like a daemon can't reach the ledger.
type Outage struct {
	TTL       time.Duration
	Cut, Heal func()
	Renew     func(context.Context) error
}

// Play renews for two leases, and goes on through an outage of some length. It returns how long
// after the outage the next renewal was agreed, or about a minute if none was.
func (o Outage) Play(length time.Duration) time.Duration {
	const retry = 100 * time.Millisecond
	renewal := o.TTL / 4
	begins := 2*o.TTL + length*7%renewal // at another point of the beat for each length
	ends := time.Now().Add(begins + length)
	time.AfterFunc(begins, o.Cut)
	time.AfterFunc(begins+length, o.Heal)
	for {
		sent := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), renewal)
		err := o.Renew(ctx)
		cancel()
		switch took := time.Since(ends); {
		case took > 0 && err == nil, took > time.Minute:
			return took
		case err == nil:
			time.Sleep(time.Until(sent.Add(renewal)))
		default:
			time.Sleep(retry)
		}
	}
}

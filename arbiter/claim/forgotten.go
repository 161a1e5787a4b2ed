package claim

import "time"

// A ledger that was put back to a snapshot may show a group as free while its holder renews by this
// node's promises. The sign is a request that quotes a renewal which the record lacks.

// quotedRenewal is the count of renewals in the newest request of a holder that got this node's
// promise.
type quotedRenewal struct {
	renewals    uint64
	first, last time.Duration // when the first and the last promise for that count were given
}

// notePromise records a promise, even before this process has seen a record.
func (s *Shared) notePromise(now time.Duration, req PromiseRequest) {
	q, known := s.quoted[req.Boot.Node]
	if !known || q.renewals != req.Renewals {
		q = quotedRenewal{renewals: req.Renewals, first: now}
	}
	if s.quoted == nil {
		s.quoted = map[string]quotedRenewal{}
	}
	q.last = now
	s.quoted[req.Boot.Node] = q
}

// lostRenewal reports whether the ledger has lost the renewal that a request quotes. A record that
// merely lags would have it after a proposal that was sent a lease later.
func (s *Shared) lostRenewal(req PromiseRequest, ttl time.Duration) bool {
	q := s.quoted[req.Boot.Node]
	return q.renewals == req.Renewals && s.Pulses[req.Boot.Node].Node.Renewals < req.Renewals &&
		s.Outage.sent > q.first+ttl
}

// forgottenUntil is when this node's promises have run out to all holders whose last renewal the
// record lacks. Until then it takes no group, because it can't know which ones they have.
func (f *facts) forgottenUntil() (until time.Duration) {
	if f.cfg.Shared == nil {
		return 0
	}
	for node, q := range f.cfg.Shared.quoted {
		if f.promises()[node].Node.Renewals < q.renewals {
			until = max(until, q.last+f.takeover(node))
		}
	}
	return until
}

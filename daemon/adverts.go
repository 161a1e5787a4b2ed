package daemon

import (
	"errors"
	"log/slog"
	"time"

	"github.com/solevip/solevip/vrrp"
)

// BatchLink is a [Link] that can send many adverts with one system call.
type BatchLink interface {
	Link
	SendAll(adverts []vrrp.Advert) error
}

// advertBatch is the virtual routers of one link that have the same interval. They send their
// periodic adverts together, so that this node and its peers wake once and not for each router.
type advertBatch struct {
	link    Link
	routers []*router

	open    bool // adverts are collected, not sent
	adverts []vrrp.Advert
	senders []*router
}

type batchKey struct {
	link     Link
	interval time.Duration
}

// send has each active router advertise that is due now or soon. Route steps one router.
func (b *advertBatch) send(now time.Duration, route func(time.Duration, *router, vrrp.Event), log *slog.Logger) {
	b.open, b.adverts, b.senders = true, b.adverts[:0], b.senders[:0]
	for _, r := range b.routers {
		if r.fsm.State() == vrrp.Active {
			route(now, r, vrrp.Prompted{})
		}
	}
	b.open = false
	if err := sendAll(b.link, b.adverts); err != nil {
		for _, r := range b.senders {
			r.unsent = firstOf(err)
			r.logUnsent(now, r.unsent, log)
		}
	}
}

// collect reports whether the batch will send a router's advert.
func (b *advertBatch) collect(r *router, a vrrp.Advert) bool {
	if b == nil || !b.open {
		return false
	}
	b.adverts, b.senders = append(b.adverts, a), append(b.senders, r)
	return true
}

func sendAll(link Link, adverts []vrrp.Advert) error {
	if l, can := link.(BatchLink); can && len(adverts) > 1 {
		return l.SendAll(adverts)
	}
	var errs []error
	for _, a := range adverts {
		errs = append(errs, link.Send(a))
	}
	return errors.Join(errs...)
}

// firstOf is the first of joined errors: a link that fails gives the same one for every advert.
func firstOf(err error) error {
	if all, joined := err.(interface{ Unwrap() []error }); joined {
		return all.Unwrap()[0]
	}
	return err
}

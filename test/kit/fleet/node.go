package fleet

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/arbiter/remote"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/cert"
)

// retryPause is a daemon's, after a proposal without an answer.
const retryPause = 100 * time.Millisecond

// node is one member of a cluster.
type node struct {
	*remote.Ledger
	boot   arbiter.Boot
	ttl    time.Duration
	holder bool           // the other node has no lease to lose
	record arbiter.Record // as of its last take or release
}

// open connects a node from an address of its cluster's own, as ports and limits count by sender.
func (f *Fleet) open(number int, name string) (*node, error) {
	cluster := fmt.Sprint("c", number)
	files, err := cert.Admit(f.arbiters.pki(), cluster, name)
	if err != nil {
		return nil, err
	}
	proof, err := cert.LoadGuest(files.CA, files.Cert, files.Key)
	if err != nil {
		return nil, err
	}
	from := net.Dialer{KeepAlive: -1, LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 9, byte(number>>8), byte(number))}}
	l, err := remote.Open(remote.Options{
		Cluster: cluster, Node: name, Arbiters: f.arbiters.addresses, TLS: proof, TTL: f.ttl, Dir: filepath.Join(filepath.Dir(files.Cert), name),
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return from.DialContext(ctx, "tcp", address)
		},
	})
	// The texts are as long as real ones.
	return &node{Ledger: l, boot: arbiter.Boot{Node: name, Kernel: rand.Text() + "0123456789", Incarnation: rand.Text() + rand.Text()}, ttl: f.ttl}, err
}

// join registers the node. The first of a cluster also takes its group.
func (n *node) join(ctx context.Context) (err error) {
	for ctx.Err() == nil {
		var r arbiter.Record
		switch r, err = n.Read(ctx); {
		case wire.Refused(err):
			return err
		case err != nil:
		case !r.Current(n.boot):
			_, err = n.Propose(ctx, arbiter.Register{Boot: n.boot, TTLMS: n.ttl.Milliseconds()})
		case r.Groups["db"].Holder.IsZero():
			_, err = n.Propose(ctx, n.take(arbiter.Sight{}))
		default:
			n.record, n.holder = r, r.Groups["db"].Holder == n.boot
			return nil
		}
		if err != nil {
			wire.Pause(ctx, nil, retryPause)
		}
	}
	return fmt.Errorf("%w: %v", context.Cause(ctx), err)
}

// renew beats until ctx ends, with a daemon's pace and time limit.
func (n *node) renew(ctx context.Context, t *tally) {
	var seen uint64
	granted, heard, lost := time.Now(), time.Now(), false
	for ctx.Err() == nil {
		sent := time.Now()
		limit, cancel := context.WithTimeout(ctx, n.RenewalTimeout())
		r, err := n.Propose(limit, arbiter.Renew{Boot: n.boot, Seen: seen})
		cancel()
		if n.holder && !lost && time.Since(granted) >= n.ttl {
			lost = true
			t.expired.Add(1)
			t.down.Add(1)
		}
		next := time.Now().Add(retryPause)
		if err == nil {
			granted, heard, seen, next = sent, sent, r.Nodes[n.boot.Node].Renewals, sent.Add(claim.RenewInterval(n.ttl))
			t.add(time.Since(sent))
		}
		// A standby that hears nothing for a ttl asks for the group, too. The ledger refuses its take.
		if asked := time.Now(); lost && n.regain(ctx) {
			granted, lost = asked, false
			t.down.Add(-1)
		} else if !n.holder && asked.Sub(heard) >= n.ttl && n.ask(ctx, n.take(arbiter.Sight{})) {
			heard = asked
		}
		wire.Pause(ctx, nil, time.Until(next))
	}
}

// regain does the next step of a holder whose lease has ended: it releases the group, and takes it
// again. It reports whether that is done.
func (n *node) regain(ctx context.Context) bool {
	if g := n.record.Groups["db"]; g.Holder == n.boot {
		n.ask(ctx, arbiter.Release{Group: "db", Boot: n.boot, Epoch: g.Epoch})
		return false
	}
	return n.ask(ctx, n.take(arbiter.See(n.record, "db"))) && n.record.Groups["db"].Holder == n.boot
}

func (n *node) take(seen arbiter.Sight) arbiter.Take {
	return arbiter.Take{Group: "db", Boot: n.boot, Protection: arbiter.ProtectLease, Seen: seen}
}

// ask proposes a command, and reports whether the ledger answered.
func (n *node) ask(ctx context.Context, c arbiter.Command) bool {
	ctx, cancel := context.WithTimeout(ctx, claim.RenewInterval(n.ttl))
	defer cancel()
	r, _ := n.Propose(ctx, c)
	if r.Index > 0 {
		n.record = r
	}
	return r.Index > 0
}

//go:build linux

package fleet

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/remote"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/cert"
	"github.com/solevip/solevip/claim"
)

// retryPause is a daemon's, after a proposal without an answer.
const retryPause = 100 * time.Millisecond

// node is one member of a cluster.
type node struct {
	*remote.Ledger
	boot   arbiter.Boot
	ttl    time.Duration
	holder bool // the other node has no lease to lose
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
	return &node{l, arbiter.Boot{Node: name, Kernel: rand.Text() + "0123456789", Incarnation: rand.Text() + rand.Text()}, f.ttl, false}, err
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
			_, err = n.Propose(ctx, arbiter.Take{Group: "db", Boot: n.boot, Protection: arbiter.ProtectLease})
		default:
			n.holder = r.Groups["db"].Holder == n.boot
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
	var claimed time.Time
	for granted, held := time.Now(), true; ctx.Err() == nil; {
		sent := time.Now()
		limit, cancel := context.WithTimeout(ctx, n.BeatTimeout())
		r, err := n.Propose(limit, arbiter.Beat{Boot: n.boot, Seen: seen})
		cancel()
		if n.holder && held && time.Since(granted) >= n.ttl {
			held = false
			t.expired.Add(1)
			t.down.Add(1)
		}
		if err != nil {
			if time.Since(granted) >= n.ttl && time.Since(claimed) >= n.ttl && n.claim(ctx) {
				claimed = time.Now()
			}
			wire.Pause(ctx, nil, retryPause)
			continue
		}
		if !held {
			t.down.Add(-1)
		}
		granted, held, seen = sent, true, r.Nodes[n.boot.Node].Beat
		t.add(time.Since(sent))
		wire.Pause(ctx, nil, claim.Beat(n.ttl)-time.Since(sent))
	}
}

// claim is the load of a daemon that has heard nothing for a ttl, and asks for the group. The ledger
// refuses that; claim reports whether it answered.
func (n *node) claim(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, claim.Beat(n.ttl))
	defer cancel()
	r, _ := n.Propose(ctx, arbiter.Take{Group: "db", Boot: n.boot, Protection: arbiter.ProtectLease})
	return r.Index > 0
}

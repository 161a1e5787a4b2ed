package conn

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/vrrp"
)

// An echo finds out whether adverts pass between two nodes. Request and reply have the IP header of
// an advert, so firewalls and switches treat them alike. A real advert would not do: it could move
// an address. Other routers discard an echo, because it has an unknown type (RFC 9568 section
// 5.2.2) and the VRID 0.
type echo struct {
	kind  byte
	node  nodeTag // the node that is asked, or that replies
	nonce [8]byte // chosen by the asker
}

// nodeTag stands for a node's name, and has the same length for all of them.
type nodeTag [8]byte

func tagOf(name string) nodeTag {
	sum := sha256.Sum256([]byte(name))
	return nodeTag(sum[:])
}

const (
	echoHeader  = "\x3f\x00\x00\x00svp" // version 3 and type 15; no VRID, priority or addresses
	echoLength  = len(echoHeader) + 1 + 8 + 8
	echoRequest = 1
	echoReply   = 2

	requestPause = 200 * time.Millisecond
	replyPause   = 20 * time.Millisecond // a flood of requests must not become a flood of replies
)

func (e echo) marshal() []byte {
	return slices.Concat([]byte(echoHeader), []byte{e.kind}, e.node[:], e.nonce[:])
}

func parseEcho(b []byte) (echo, bool) {
	if len(b) != echoLength || string(b[:len(echoHeader)]) != echoHeader {
		return echo{}, false
	}
	b = b[len(echoHeader):]
	return echo{b[0], nodeTag(b[1:]), [8]byte(b[9:])}, true
}

// echoes is a Conn's state for them. Only Run uses it, so it has no lock.
type echoes struct {
	repliedAt time.Time
	onReply   func(echo) // nil unless the Conn is a trial's
}

// handleEcho replies to a request for this node, and passes a reply on.
func (c *Conn) handleEcho(e echo, from netip.Addr) {
	switch {
	case e.kind == echoReply && c.echoes.onReply != nil:
		c.echoes.onReply(e)
	case e.kind != echoRequest || c.opts.Name == "" || e.node != tagOf(c.opts.Name):
	case time.Since(c.echoes.repliedAt) >= replyPause:
		c.echoes.repliedAt, e.kind = time.Now(), echoReply
		if err := c.sendEcho(e, from); err != nil {
			c.opts.Log.Debug("no reply sent to a test packet", "to", from, "error", err)
		}
	}
}

// sendEcho sends to these peers, or to the group where adverts are multicast.
func (c *Conn) sendEcho(e echo, peers ...netip.Addr) error {
	if len(c.opts.Peers) == 0 {
		peers = []netip.Addr{c.opts.Group}
	}
	var errs []error
	for _, dst := range peers {
		m := message{Buffers: [][]byte{e.marshal()}, OOB: c.wire.source(c.opts.Source, c.index), Addr: c.opts.to(dst)}
		if _, err := c.wire.WriteBatch([]message{m}, 0); err != nil {
			errs = append(errs, fmt.Errorf("send to %v: %w", dst, err))
		}
	}
	return errors.Join(errs...)
}

// Trial is the result of [Try].
type Trial struct {
	Replied []string     // the nodes to which, and from which, adverts pass
	Heard   []vrrp.Heard // one advert of each sender and VRID
	Unsent  error        // why the kernel refused to send; nil: it didn't
}

// maxHeard bounds what a trial keeps of a flood.
const maxHeard = 1024

// Try asks the daemons of other nodes, by their [Options.Name], for a reply. It ends when all have
// replied and it has listened for adverts for some time, or else when ctx ends. It changes no
// router's state, and may run beside this node's daemon.
func Try(ctx context.Context, o Options, nodes []string, listen time.Duration) (Trial, error) {
	o.Name, o.Frames = "", false
	c, err := Listen(o)
	if err != nil {
		return Trial{}, err
	}
	defer c.Close()
	t := &trial{nodes: nodes}
	rand.Read(t.nonce[:])
	c.echoes.onReply = t.noteReply

	ctx, cancel := context.WithCancel(ctx)
	var reader sync.WaitGroup
	reader.Go(func() { err = c.Run(ctx, t.noteAdvert) })
	for began := time.Now(); ctx.Err() == nil && (len(t.silent()) > 0 || time.Since(began) < listen); {
		for _, node := range t.silent() {
			t.Unsent = c.sendEcho(echo{echoRequest, tagOf(node), t.nonce}, c.opts.destinations()...)
		}
		sleep.For(ctx, requestPause)
	}
	cancel()
	reader.Wait()
	return t.Trial, err
}

// trial is a Trial that is under way.
type trial struct {
	Trial
	nodes []string
	nonce [8]byte
	mu    sync.Mutex // for Replied
}

// silent lists the nodes that haven't replied yet.
func (t *trial) silent() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(t.nodes), func(node string) bool { return slices.Contains(t.Replied, node) })
}

func (t *trial) noteReply(e echo) {
	for _, node := range t.silent() {
		if e.nonce == t.nonce && e.node == tagOf(node) {
			t.mu.Lock()
			t.Replied = append(t.Replied, node)
			t.mu.Unlock()
		}
	}
}

func (t *trial) noteAdvert(h vrrp.Heard) {
	same := func(o vrrp.Heard) bool { return o.From == h.From && o.Advert.VRID == h.Advert.VRID }
	if !h.OtherMode && len(t.Heard) < maxHeard && !slices.ContainsFunc(t.Heard, same) {
		t.Heard = append(t.Heard, h)
	}
}

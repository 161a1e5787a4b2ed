package transport

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/paths"
	"github.com/solevip/solevip/raftnode/internal/tenant"
	"github.com/solevip/solevip/test/kit/arbitertest"
)

// pipeFrom is a connection that seems to come from 192.0.2.host.
type pipeFrom struct {
	net.Conn
	host int
}

func (c pipeFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, byte(c.host))} }

// queued is a listener that accepts what the test sends it.
type queued chan net.Conn

func (q queued) Addr() net.Addr { return nil }

func (q queued) Close() error { close(q); return nil }

func (q queued) Accept() (net.Conn, error) {
	if c, open := <-q; open {
		return c, nil
	}
	return nil, net.ErrClosed
}

func TestUnknownSendersTurnNoNodeAwayAndDoNotFillTheLog(t *testing.T) {
	for _, row := range []struct{ senders, nodeAt, lines int }{
		{1, 2, linesPerSender},
		{1, 3, linesPerSender}, // the node connects from another address than the file's
		{200, 2, linesInAll},
	} {
		synctest.Test(t, func(t *testing.T) {
			log, listener := &strings.Builder{}, make(queued)
			p := portOfA(listener, slog.NewTextHandler(log, nil))
			go p.Accept(t.Context(), Handlers{Raft: func(net.Conn) {}})
			defer p.Close()
			connect := func(host int) net.Conn {
				here, there := net.Pipe()
				listener <- pipeFrom{there, host}
				synctest.Wait()
				return here
			}
			welcomed := func(c net.Conn, name string) bool {
				var w wire.Welcome
				c.Write([]byte{wire.KindRaft})
				wire.Write(c, wire.Greeting{Cluster: "orders", From: name, To: "a/disk"}, wire.MaxGreeting)
				return wire.Read(c, &w, wire.MaxGreeting) == nil && w.Error == ""
			}
			for i := range 200 {
				connect(10 + i%row.senders)
			}
			if !welcomed(connect(row.nodeAt), "b") {
				t.Errorf("%+v: b was turned away", row)
			}
			time.Sleep(2 * wire.GreetLimit)
			for i := range 200 {
				welcomed(connect(10+i%row.senders), fmt.Sprint(i, strings.Repeat("x", 3000)))
			}
			synctest.Wait()
			text := log.String()
			if strings.Count(text, "\n") != row.lines || len(text) > row.lines*(maxRefusal+200) || !strings.Contains(text, "too many unauthenticated") {
				t.Errorf("%+v: the log is:\n%s", row, text)
			}
		})
	}
}

var peers = []nodeconf.Peer{{Name: "a", Address: "new:7420"}, {Name: "b", Address: "192.0.2.2:7420"}}

func noRecord(string) arbiter.Record { return arbiter.Record{} }

func portOfA(ln net.Listener, log slog.Handler) *Port {
	cfg := &nodeconf.Config{Self: "a", Cluster: "orders", Peers: peers, Log: slog.New(log)}
	return NewPort(cfg, Options{Listener: ln, Record: noRecord, Identity: func() (string, string) { return "", "a/disk" }})
}

func TestAFormerAddressIsUsedUntilTheFilesAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := arbitertest.NewFabric()
		defer network.Close()
		h := Handlers{Requests: func(_ context.Context, _ tenant.Caller, c net.Conn) { _, _ = io.Copy(io.Discard, c) }}
		a := portOfA(network.Listen("old"), slog.DiscardHandler)
		go a.Accept(t.Context(), h)
		defer a.Close()
		book := paths.NewBook("b", map[string]string{"a": "new:7420", "b": ""}, map[string]string{"a": "old:7420"}, 0)
		b := NewPort(&nodeconf.Config{Self: "b", Cluster: "orders", Peers: peers}, Options{
			Dial: network.Dialer("b"), Book: book, Record: noRecord, Identity: func() (_, _ string) { return },
		})
		atFormer, err := b.Dial(t.Context(), wire.KindRequest, "a")
		if err != nil || b.Probe(t.Context(), "a") == nil || book.Former("a") == "" {
			t.Fatalf("a listens at its former address, %q: %v", book.Former("a"), err)
		}

		ln := network.Listen("new")
		defer ln.Close()
		go a.AcceptOn(t.Context(), ln, h)
		if err := b.Probe(t.Context(), "a"); err != nil || book.Former("a") != "" {
			t.Errorf("a listens at the new address, and was at %q: %v", book.Former("a"), err)
		}
		if _, err := atFormer.Write([]byte{0}); err == nil {
			t.Error("the connection to the former address stays open")
		}
	})
}

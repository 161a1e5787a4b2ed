package mysqlbase

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"

	"github.com/go-sql-driver/mysql"
)

// Relay listens on a socket for a program that logs in as administrator, and passes its connections
// to the server. A full server gets room for each, as for solevip's own logins. mariadb-backup needs
// that: it logs in up to three times, and some refusals make it fail only when all data are sent.
// The server takes this process for the client, so only it and the server's user may reach the path.
func (h *Host) Relay(ctx context.Context, path string) (end func(), err error) {
	on, err := new(net.ListenConfig).Listen(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	all.Go(func() {
		for {
			client, err := on.Accept()
			if err != nil {
				return
			}
			all.Go(func() { h.relay(ctx, client) })
		}
	})
	return func() { on.Close(); cancel(); all.Wait() }, nil
}

// relay hangs up when the server can't be reached, and passes a last refusal on. The program reports both.
func (h *Host) relay(ctx context.Context, client net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { client.Close() })
	var server net.Conn
	var greeting []byte
	err := h.squeezeIn(ctx, true, func() (err error) {
		server, greeting, err = h.greeted(ctx)
		return err
	})
	if _, failed := client.Write(greeting); err != nil || failed != nil {
		return
	}
	var answers sync.WaitGroup
	defer answers.Wait()
	defer cancel()
	answers.Go(func() { defer cancel(); _, _ = io.Copy(client, server) })
	_, _ = io.Copy(server, client)
}

// greeted connects until ctx ends, and reads the server's first packet, which may be a refusal.
func (h *Host) greeted(ctx context.Context) (net.Conn, []byte, error) {
	server, err := new(net.Dialer).DialContext(ctx, "unix", h.o.Socket)
	if err != nil {
		return nil, nil, err
	}
	context.AfterFunc(ctx, func() { server.Close() })
	head := make([]byte, 4) // three bytes of length, and the packet's number
	if _, err := io.ReadFull(server, head); err != nil {
		return nil, nil, err
	}
	body := make([]byte, binary.LittleEndian.Uint32(head)&0xffffff)
	if _, err := io.ReadFull(server, body); err != nil {
		return nil, nil, err
	}
	if len(body) >= 3 && body[0] == errorPacket {
		err = &mysql.MySQLError{Number: binary.LittleEndian.Uint16(body[1:])}
	}
	return server, append(head, body...), err
}

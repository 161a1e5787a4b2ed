package machines_test

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

// serve starts a real server that answers every line with its name. Closing the listener makes it
// refuse new connections; those that are open end with their clients.
func (c cluster) serve(name string) net.Listener {
	c.sh(name, `echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore
		echo 2 >/proc/sys/net/ipv4/conf/all/arp_announce
		ip address replace `+lab.VIP.String()+`/32 dev lo`)
	listener, err := c.Listen(name, ":80")
	c.must(err)
	c.t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				for lines := bufio.NewScanner(conn); lines.Scan(); {
					fmt.Fprintln(conn, name)
				}
			}()
		}
	}()
	return listener
}

// connection is the client's, through the virtual server.
type connection struct {
	net.Conn
	server string // the real server that answered first
}

func (c connection) ask(limit time.Duration) (string, error) {
	c.SetDeadline(time.Now().Add(limit))
	if _, err := fmt.Fprintln(c); err != nil {
		return "", err
	}
	line, err := bufio.NewReader(c).ReadString('\n')
	return strings.TrimSpace(line), err
}

func (c cluster) connect(limit time.Duration) (conn connection, err error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	if conn.Conn, err = c.Dial(ctx, "client", lab.VIP.String()+":80"); err != nil {
		return conn, err
	}
	if conn.server, err = conn.ask(limit); err != nil {
		conn.Close()
	}
	return conn, err
}

// open opens connections and uses each a few times, because the kernel synchronises a connection
// only from its third packet on.
func (c cluster) open(count int) []connection {
	var conns []connection
	for range count {
		conn, err := c.connect(patience)
		c.must(err)
		c.t.Cleanup(func() { conn.Close() })
		for range 3 {
			_, err := conn.ask(patience)
			c.must(err)
		}
		conns = append(conns, conn)
	}
	return conns
}

// alive counts the connections that still reach their real server.
func alive(conns []connection) int {
	var count atomic.Int32
	var asking sync.WaitGroup
	for _, conn := range conns {
		asking.Go(func() {
			if server, _ := conn.ask(30 * time.Second); server == conn.server {
				count.Add(1)
			}
		})
	}
	asking.Wait()
	return int(count.Load())
}

// awaitServers waits until six new connections in a row succeed, and reach exactly these servers.
func (c cluster) awaitServers(want ...string) {
	c.t.Helper()
	c.eventually(func() error {
		var got []string
		for range 6 {
			conn, err := c.connect(2 * time.Second)
			if err != nil {
				return err
			}
			conn.Close()
			got = append(got, conn.server)
		}
		slices.Sort(got)
		if got = slices.Compact(got); !slices.Equal(got, want) {
			return fmt.Errorf("new connections reach %v, want %v", got, want)
		}
		return nil
	})
}

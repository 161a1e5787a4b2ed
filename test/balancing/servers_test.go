package balancing

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"
)

// serve makes a namespace a real server, with HTTP, HTTPS, SMTP and DNS. On port 7 it answers each
// line with its name.
func (b bed) serve(name string) (stop func()) {
	var open []io.Closer
	listen := func(port string) net.Listener {
		l, err := net.Listen("tcp", port)
		b.must(err)
		open = append(open, l)
		return l
	}
	page := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintln(w, "Welcome") })
	b.in(name, func() {
		go http.Serve(listen(":80"), page)
		(&httptest.Server{Listener: listen(":443"), Config: &http.Server{Handler: page, ErrorLog: log.New(io.Discard, "", 0)}}).StartTLS()
		go answerLines(listen(":25"), "220 ready\r\n", "250 ok\r\n")
		go answerLines(listen(":7"), "", name+"\n")
		c, err := net.ListenPacket("udp", ":53")
		b.must(err)
		open = append(open, c)
		go answerQueries(c)
	})
	return func() {
		for _, c := range open {
			c.Close()
		}
	}
}

func answerLines(l net.Listener, greeting, answer string) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer c.Close()
			io.WriteString(c, greeting)
			for lines := bufio.NewScanner(c); lines.Scan(); {
				io.WriteString(c, answer)
			}
		}()
	}
}

// answerQueries returns each datagram with the bit that makes a DNS query a response.
func answerQueries(c net.PacketConn) {
	for packet := make([]byte, 512); ; {
		n, from, err := c.ReadFrom(packet)
		if err != nil {
			return
		}
		packet[2] |= 0x80
		c.WriteTo(packet[:n], from)
	}
}

func (b bed) dial(address string) (c net.Conn, err error) {
	b.in("client", func() { c, err = net.DialTimeout("tcp", address, 3*time.Second) })
	return c, err
}

// connect returns a connection that the balancer has sent to a certain real server.
func (b bed) connect(address, server string) (c net.Conn) {
	b.Helper()
	b.eventually(server+" answers at "+address, func() (err error) {
		if c, err = b.dial(address); err != nil {
			return err
		}
		if err = answeredBy(c, server); err != nil {
			c.Close()
		}
		return err
	})
	return c
}

func answeredBy(c net.Conn, server string) error {
	c.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprintln(c, "who")
	if line, err := bufio.NewReader(c).ReadString('\n'); strings.TrimSpace(line) != server {
		return fmt.Errorf("want %s, got %q, %v", server, line, err)
	}
	return nil
}

package limit

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// from is a connection whose sender is named by a letter.
type from struct {
	net.Conn
	sender byte
	closed bool
}

func (c *from) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, c.sender)} }
func (c *from) Close() error         { c.closed = true; return nil }

func TestWhoKeepsAPlace(t *testing.T) {
	for _, row := range []struct {
		name       string
		preferNew  bool
		come, stay string
	}{
		{"one sender may use all places", false, "aaaaa", "aaaa-"},
		{"a flood locks out nobody else", false, "aaaabaa", "-aaab--"},
		{"two floods share", false, "aaaabbbb", "--aabb--"},
		{"in a rush of many senders the first ones finish", false, "abcdef", "abcd--"},
		{"new clients replace idle ones", true, "aaaaaa", "--aaaa"},
		{"a flood replaces only its own", true, "baaaaa", "b--aaa"},
	} {
		p := &Pool{Max: 4, PreferNew: row.preferNew}
		got, conns := []byte(row.come), make([]from, len(row.come))
		for i := range conns {
			conns[i].sender = got[i]
			p.Add(&conns[i])
		}
		for i := range conns {
			if p.Remove(&conns[i]); conns[i].closed {
				got[i] = '-'
			}
		}
		if string(got) != row.stay || len(p.places)+len(p.count) > 0 {
			t.Errorf("%s: %s, want %s; left over: %v", row.name, got, row.stay, p.count)
		}
	}
}

func TestAFullServerAnswersNewClientsAndFinishesPinnedRequests(t *testing.T) {
	began, finish := make(chan bool, 1), make(chan bool)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/order" {
			Pin(r)
			began <- true
			<-finish
		}
	}))
	Server(s.Config, 2, slog.New(slog.DiscardHandler))
	s.Start()
	defer s.Close()
	ask := func(path string) *bufio.Reader {
		c, err := net.Dial("tcp", s.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(time.Minute))
		fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: x\r\n\r\n", path)
		return bufio.NewReader(c)
	}
	answered := func(who string, r *bufio.Reader) {
		if _, err := http.ReadResponse(r, nil); err != nil {
			t.Errorf("%s: %v", who, err)
		}
	}
	order := ask("/order")
	<-began
	idle := ask("/")
	answered("the second client", idle)
	answered("the third client", ask("/"))
	if _, err := idle.ReadByte(); err != io.EOF {
		t.Errorf("the idle client was not closed: %v", err)
	}
	close(finish)
	answered("the order", order)
}

func TestRequestsAboveTheRateWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &http.Server{Handler: http.NotFoundHandler()}
		Server(s, 1, slog.New(slog.DiscardHandler))
		began := time.Now()
		for range burst + requestsPerSecond {
			s.Handler.ServeHTTP(httptest.NewRecorder(), &http.Request{})
		}
		if took := time.Since(began).Round(time.Millisecond); took != time.Second {
			t.Errorf("took %v", took)
		}
	})
}

func TestWaitingRequestsShareTheNextAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runs := map[string]int{}
		h := Share(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			kind := r.Header.Get("Accept")
			runs[kind]++
			time.Sleep(time.Second)
			w.Header().Set("Content-Type", kind)
			w.WriteHeader(http.StatusConflict)
			fmt.Fprint(w, runs[kind])
		}))
		var clients sync.WaitGroup
		kinds := append(slices.Repeat([]string{"text"}, 100), "proto")
		got := make([]string, len(kinds))
		for i, kind := range kinds {
			clients.Go(func() {
				w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
				r.Header.Set("Accept", kind)
				h.ServeHTTP(w, r)
				got[i] = fmt.Sprintf("%d %s %s", w.Code, w.Header().Get("Content-Type"), w.Body)
			})
			synctest.Wait()
		}
		clients.Wait()
		if got = slices.Compact(got); !slices.Equal(got, []string{"409 text 1", "409 text 2", "409 proto 1"}) {
			t.Errorf("answers: %q", got)
		}
	})
}

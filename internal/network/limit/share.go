package limit

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	maxRest     = 250 * time.Millisecond
	maxWait     = 30 * time.Second
	maxVariants = 8
)

// Share runs an expensive handler of one resource for one request at a time, and rests between two
// runs for as long as the first took. Requests that waited meanwhile all get the next answer. So no
// answer is older than its request, and a thousand clients cost about as much as one.
func Share(h http.Handler) http.Handler {
	return &shared{next: h, turn: make(chan struct{}, 1), answers: map[variant]*answer{}}
}

type shared struct {
	next    http.Handler
	arrived atomic.Uint64 // numbers the requests

	turn    chan struct{} // held while the fields below are used
	answers map[variant]*answer
	rested  time.Time
}

// variant is everything in a request that the answer depends on.
type variant struct{ method, query, accept, encoding string }

func (s *shared) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a := s.answer(r, s.arrived.Add(1))
	if a == nil {
		http.Error(w, "the daemon is not responding", http.StatusServiceUnavailable)
		return
	}
	maps.Copy(w.Header(), a.header.Clone())
	w.WriteHeader(a.code)
	_, _ = w.Write(a.Bytes()) // the only failure is a client that went away
}

// answer returns nil when the handler hangs.
func (s *shared) answer(r *http.Request, number uint64) *answer {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-time.After(maxWait): // not the context: a client may close its half and still read
		return nil
	}
	v := variant{r.Method, r.URL.RawQuery, r.Header.Get("Accept"), r.Header.Get("Accept-Encoding")}
	if a := s.answers[v]; a != nil && number <= a.upTo {
		return a
	}
	time.Sleep(time.Until(s.rested))
	began := time.Now()
	a := &answer{header: http.Header{}, code: http.StatusOK, upTo: s.arrived.Load()}
	s.next.ServeHTTP(a, r.WithContext(context.WithoutCancel(r.Context()))) // others get it, too
	s.rested = time.Now().Add(min(time.Since(began), maxRest))
	if len(s.answers) >= maxVariants {
		clear(s.answers)
	}
	s.answers[v] = a
	return a
}

// answer is an [http.ResponseWriter] that records.
type answer struct {
	bytes.Buffer
	header http.Header
	code   int
	upTo   uint64 // the last request that arrived before it was begun
}

func (a *answer) Header() http.Header  { return a.header }
func (a *answer) WriteHeader(code int) { a.code = code }

package webhook

import (
	"cmp"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/daemon/notify"
	"github.com/solevip/solevip/internal/network/web"
)

var event = notify.Event{
	Key: "orders/mysql/8/db2.x.1", Kind: notify.RoleChanged, At: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), Cluster: "orders", Node: "db2",
	Group: "mysql", Epoch: 8, Role: notify.Holder, Text: "db2 holds mysql",
}

// receiver answers as it is told, and keeps what it got.
type receiver struct {
	*httptest.Server
	mu     sync.Mutex
	answer func(w http.ResponseWriter, r *http.Request)
	got    []*http.Request
	bodies []string
}

func start(t *testing.T, secure bool, answer func(http.ResponseWriter, *http.Request)) *receiver {
	r := &receiver{answer: answer}
	r.Server = httptest.NewUnstartedServer(r)
	if secure {
		r.StartTLS()
	} else {
		r.Server.Start()
	}
	t.Cleanup(r.Close)
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, _ := io.ReadAll(req.Body)
	r.mu.Lock()
	r.got, r.bodies = append(r.got, req), append(r.bodies, string(body))
	r.mu.Unlock()
	if r.answer != nil {
		r.answer(w, req)
	}
}

func deliver(t *testing.T, o Options) error {
	t.Helper()
	o.Agent, o.Timeout = "solevip/test", cmp.Or(o.Timeout, 30*time.Second)
	w, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return w.Deliver(t.Context(), []notify.Event{event}, 2)
}

func TestEventIsPosted(t *testing.T) {
	r := start(t, true, nil)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate().Raw})
	headers := http.Header{"Authorization": {"Bearer s3cret"}, "Idempotency-Key": {"of the file"}}
	if err := deliver(t, Options{URL: r.URL + "/hooks/1?x=y", CA: ca, Headers: headers}); err != nil {
		t.Fatal(err)
	}
	got := r.got[0]
	for name, want := range map[string]string{
		"Content-Type": "application/json", "User-Agent": "solevip/test", "Authorization": "Bearer s3cret",
		"Idempotency-Key": event.Key, "Solevip-Missed": "2",
	} {
		if has := got.Header.Get(name); has != want {
			t.Errorf("%s: %q, want %q", name, has, want)
		}
	}
	var e notify.Event
	if err := json.Unmarshal([]byte(r.bodies[0]), &e); err != nil || got.Method != http.MethodPost || got.RequestURI != "/hooks/1?x=y" || e.Key != event.Key || e.Epoch != 8 {
		t.Errorf("%s %s %s (%v)", got.Method, got.RequestURI, r.bodies[0], err)
	}
}

func TestServerThatNobodyVouchesForGetsNothing(t *testing.T) {
	r := start(t, true, nil)
	r.Config.ErrorLog = nil
	if err := deliver(t, Options{URL: r.URL}); err == nil || errors.Is(err, notify.ErrRefused) || len(r.got) > 0 {
		t.Errorf("%d requests, %v", len(r.got), err)
	}
}

func TestAnswers(t *testing.T) {
	status := func(code int) func(http.ResponseWriter, *http.Request) {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
	}
	rows := []struct {
		name    string
		answer  func(http.ResponseWriter, *http.Request)
		refused bool
		later   time.Duration
		says    string // "": delivered
	}{
		{"accepted", status(202), false, 0, ""},
		{"gone", status(410), true, 0, "410"},
		{"unauthorised", func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(401)
			io.WriteString(w, "who is "+r.Header.Get("Authorization")+"?")
		}, true, 0, `"who is ***?"`},
		{"a time-out of its own", status(408), false, 0, "408"},
		{"too many", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "7")
			w.WriteHeader(429)
		}, false, 7 * time.Second, "429"},
		{"too many, with a date", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "Fri, 31 Dec 1999 23:59:59 GMT")
			w.WriteHeader(429)
		}, false, 0, "429"},
		{"broken", status(503), false, 0, "503"},
		{"elsewhere", func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "http://192.0.2.1/", http.StatusTemporaryRedirect)
		}, true, 0, "another place"},
		{"a redirect that reads", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/x", http.StatusFound) }, true, 0, "turns POST into GET"},
		{"a hang", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done(); panic(http.ErrAbortHandler) }, false, 0, "time limit of 500ms"},
	}
	for _, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			r := start(t, false, row.answer)
			o := Options{URL: r.URL + "/s3cret-path", Headers: http.Header{"Authorization": {"Bearer s3cret"}}}
			if row.name == "a hang" {
				o.Timeout = 500 * time.Millisecond
			}
			err := deliver(t, o)
			if row.says == "" {
				if err != nil {
					t.Error(err)
				}
				return
			}
			later, _ := errors.AsType[notify.Later](err)
			if err == nil || errors.Is(err, notify.ErrRefused) != row.refused || later.After != row.later || !strings.Contains(err.Error(), row.says) {
				t.Errorf("got %v, want %q in it", err, row.says)
			}
			if err != nil && strings.Contains(err.Error(), "s3cret") {
				t.Errorf("the error has a secret: %v", err)
			}
		})
	}
}

func TestServerThatIsDownIsTriedAgain(t *testing.T) {
	r := start(t, false, nil)
	r.Close()
	if err := deliver(t, Options{URL: r.URL + "/s3cret"}); err == nil || errors.Is(err, notify.ErrRefused) || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("got %v", err)
	}
}

func TestAddressThatIsNone(t *testing.T) {
	for _, u := range []string{"", "ftp://x/", "https:///s3cret", "http://[::1"} {
		if _, err := New(Options{URL: u}); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: %v", u, err)
		}
	}
}

func TestOnlyAFailedConnectionIsProbed(t *testing.T) {
	r := start(t, true, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate().Raw})
	if err := deliver(t, Options{URL: r.URL, CA: ca}); err == nil || errors.As(err, new(web.Unreachable)) {
		t.Errorf("a request without an answer: %v", err)
	}
	if u, is := errors.AsType[web.Unreachable](deliver(t, Options{URL: r.URL})); !is || u.Probe(t.Context()) == nil {
		t.Errorf("a certificate that is not trusted: %v", u)
	}

	r.Close()
	u, is := errors.AsType[web.Unreachable](deliver(t, Options{URL: r.URL, CA: ca}))
	if !is || u.Probe(t.Context()) == nil {
		t.Fatalf("a server that is down: %v", u)
	}
	u.Address = start(t, true, nil).Listener.Addr().String() // another test may have the old port by now
	if err := u.Probe(t.Context()); err != nil {
		t.Errorf("a server that is back: %v", err)
	}
}

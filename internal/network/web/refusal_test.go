package web

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// TestSecretAtTheEndOfWhatIsRead: the rest of it can't be seen.
func TestSecretAtTheEndOfWhatIsRead(t *testing.T) {
	secret := strings.Repeat("s3cretTOKEN", 500)
	said := strings.Repeat(secret+" ", 10)
	if got := Said(strings.NewReader(said), []string{secret}, 200); strings.Contains(got, "s3") || !strings.HasPrefix(got, "*** ***") {
		t.Errorf("%q", got)
	}
}

// TestRefusalRepeatsNoLogin, also to callers that look for no secrets.
func TestRefusalRepeatsNoLogin(t *testing.T) {
	const password = "abcdEFGH/ijklMNOP+qrst"
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		code := http.StatusOK
		if r.URL.Path != "/fine" {
			code = http.StatusForbidden
		}
		w.WriteHeader(code)
		fmt.Fprintf(w, `{"message": "no %s, which is %s"}`, r.Header.Get("Authorization"), strings.ReplaceAll(password, "/", `\/`))
	}))
	defer s.Close()
	c := Client(nil, time.Minute, Always)
	defer c.CloseIdleConnections()
	for path, want := range map[string]string{
		"/":     `{"message": "no Basic ***, which is ***"}`,
		"/fine": `{"message": "no Basic YWRtaW46YWJjZEVGR0gvaWprbE1OT1ArcXJzdA==, which is abcdEFGH\/ijklMNOP+qrst"}`, // is read by a program, not by people
	} {
		req, _ := http.NewRequest("GET", s.URL+path, nil)
		req.SetBasicAuth("admin", password)
		resp, err := c.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if got := strings.Replace(string(body), "***==", "***", 1); err != nil || got != want {
			t.Errorf("%s: %q, %v", path, got, err)
		}
	}
}

// TestEchoOfARequestShowsNoSecret: a port where no web server listens may send back what it gets.
func TestEchoOfARequestShowsNoSecret(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		if c, err := l.Accept(); err == nil {
			io.CopyN(c, c, 40)
			c.Close()
		}
	}()
	c := Client(nil, time.Minute, Always)
	defer c.CloseIdleConnections()
	_, err = c.Get("http://" + l.Addr().String() + "/hooks/T0000s3cret?key=abcd1234")
	if err = WithoutURL(err); err == nil || strings.Contains(err.Error(), "s3cret") || strings.Contains(err.Error(), "1234") || !strings.Contains(err.Error(), "malformed") {
		t.Errorf("got %v", err)
	}
}

package webhook

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/network/web"
	"github.com/solevip/solevip/internal/problem"
)

func TestTrustInAnAppliance(t *testing.T) {
	s := newStrip(t)
	own := web.Fingerprint(s.Certificate())
	for name, row := range map[string]struct {
		web.Trust
		trusted bool
	}{
		"pinned":              {web.Trust{Fingerprint: own}, true},
		"another certificate": {web.Trust{Fingerprint: strings.Repeat("0f", 32)}, false},
		"its name":            {web.Trust{CA: s.ca(), ServerName: "example.com"}, true},
		"another name":        {web.Trust{CA: s.ca(), ServerName: "pdu.invalid"}, false},
		"nothing":             {web.Trust{}, false},
	} {
		o, before := s.options(), len(s.got())
		o.CA, o.Fingerprint, o.ServerName = row.CA, row.Fingerprint, row.ServerName
		err := device(t, o).Off(t.Context(), shot)
		if sent := len(s.got()) > before; sent != row.trusted || (err == nil) != row.trusted {
			t.Fatalf("%s: sent %v, %v", name, sent, err)
		}
		if cause, _ := problem.FenceCauseOf(1, "", err); err != nil && (cause.Code != problem.FenceUntrusted || !strings.Contains(err.Error(), own)) {
			t.Errorf("%s: %s, %v", name, cause.Code, err)
		}
	}
}

func TestEachRequestHasItsOwnBody(t *testing.T) {
	s := newStrip(t)
	s.will(func(w http.ResponseWriter, r *http.Request) bool {
		body, _ := io.ReadAll(r.Body)
		s.requests = []string{fmt.Sprintf("%s %d %s", r.Header["Content-Type"], r.ContentLength, body)}
		return true
	})
	expect := func(want string) {
		t.Helper()
		if got := s.got()[0]; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	o := s.options()
	o.URL, o.Body = s.URL, `{"on": {action:0|1}}`
	_ = device(t, o).Off(t.Context(), shot)
	expect(`[application/json] 9 {"on": 0}`)
	_, _ = device(t, o).Status(t.Context(), shot)
	expect("[] 0 ")
	o.Status.Method, o.Status.Body = "POST", "do={action}"
	_, _ = device(t, o).Status(t.Context(), shot)
	expect("[application/x-www-form-urlencoded] 9 do=status")
	o.Headers = http.Header{"Content-Type": {"application/json-rpc"}}
	_ = device(t, o).On(t.Context(), shot)
	expect(`[application/json-rpc] 9 {"on": 1}`)
}

func TestUnexpectedReadingsAreQuoted(t *testing.T) {
	s := newStrip(t)
	for _, row := range []struct {
		on, answer string
		power      fence.PowerState
		quote      string
	}{
		{"", `{"state": "OFF"}`, fence.PowerOff, ""},
		{"", `{"state": "ON"}`, fence.PowerOn, ""},
		{"", `{"state": "live"}`, fence.PowerOn, `"live"`},
		{"", `{"state": "unavailable"}`, fence.PowerUnknown, `"unavailable"`},
		{"", `{"state": 0}`, fence.PowerUnknown, `"0"`},
		{"", `{"State": "off", "wifi": "hunter2"}`, fence.PowerUnknown, `"{State, wifi}"`},
		{"", "bad\nhunter3 and hunter4\x1b", fence.PowerUnknown, `"bad *** and ***\x1b"`},
		{"", strings.Repeat("x", quoteLimit-6) + "hunter3", fence.PowerUnknown, `x***"`},
		{"state = live", `{"state": "live"}`, fence.PowerOn, ""},
		{"state = live", `{"state": "tripped"}`, fence.PowerUnknown, `"tripped"`},
		{"state ~ o", `{"state": "off"}`, fence.PowerUnknown, "both"},
	} {
		s.will(func(w http.ResponseWriter, _ *http.Request) bool { fmt.Fprint(w, row.answer); return true })
		o := s.options()
		o.Status.Off, o.Status.On = "state = off", row.on
		o.Body, o.Headers = `{"token": "hunter3"}`, http.Header{"X-Key": {"hunter4"}}
		d := device(t, o)
		power, err := d.Status(t.Context(), shot)
		cause, _ := problem.FenceCauseOf(1, "", err)
		said := cause.What + d.Warning(t.Context())
		if power != row.power || !strings.Contains(said, row.quote) || row.quote == "" && said != "" || strings.Contains(said, "hunter") {
			t.Errorf("%q: %v, %s", row.answer, power, said)
		}
	}
}

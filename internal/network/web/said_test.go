package web

import (
	"net/http"
	"strings"
	"testing"
)

func TestDefaultPortIsTheSamePlace(t *testing.T) {
	for _, row := range [][2]string{
		{"https://10.1.0.5:443/redfish/v1/Systems", "https://10.1.0.5/redfish/v1/Systems/"},
		{"http://strip/off", "http://strip:80/off/"},
		{"https://BMC.example/off", "https://bmc.example/off/"},
		{"https://[fd00::5]:443/off", "https://[fd00::5]/off/"},
	} {
		from, _ := http.NewRequest("GET", row[0], nil)
		to, _ := http.NewRequest("GET", row[1], nil)
		if err := checkRedirect(to, []*http.Request{from}); err != nil {
			t.Errorf("%s to %s: %v", row[0], row[1], err)
		}
	}
}

func TestNoWordOfAHeaderIsShown(t *testing.T) {
	h := http.Header{"Authorization": {"Bearer s3cretTOKEN"}, "Cookie": {`id=s3cretCOOKIE; theme=dark`}, "Proxy-Authorization": {"Basic YWRtaW46aHVudGVyMjI="}}
	for said, want := range map[string]string{
		"token s3cretTOKEN has expired":         "token *** has expired",
		"no session s3cretCOOKIE":               "no session ***",
		"no login admin/hunter22":               "no login admin/***",
		strings.Repeat("x", 95) + "s3cretTOKEN": strings.Repeat("x", 95) + "***",
	} {
		if got := Said(strings.NewReader(said), Hidden(h), 100); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

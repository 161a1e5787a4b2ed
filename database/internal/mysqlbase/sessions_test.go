package mysqlbase

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
)

func TestSessionsOfAProcessList(t *testing.T) {
	type sessions = []dbstate.Session
	at, six := netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("fd00::2")
	for row, want := range map[string]sessions{
		"root|localhost|Query|INSERT":                  nil,
		"unauthenticated user|10.0.0.2:7|Connect|":     nil,
		"app|10.0.0.2:7|Connect|":                      {{Port: 7, Running: true}},
		"app|fd00::2:7|Sleep|":                         {{Addr: six, Port: 7}},
		"app|10.0.0.2:7|Killed|":                       {{Port: 7}},
		"app|db2:7|Sleep|":                             {{Port: 7}},
		"app|10.0.0.2:7|Query| select 1;":              {{Port: 7, Running: true}},
		"app|10.0.0.2:7|Query|SELECT 1; DELETE":        {{Port: 7, Running: true, Writes: true}},
		"app|127.0.0.1:7|Execute|CALL p()":             {{Port: 7, Running: true, Writes: true}},
		"solevip_app|10.0.0.2:7|Sleep|":                {{Addr: at, Port: 7}},
		"solevip_member|10.0.0.2:7|Sleep|":             {{Addr: at, Port: 7, Exempt: true}},
		"backup|10.0.0.2:7|Binlog Dump GTID|":          {{Addr: at, Port: 7, Exempt: true}},
		"app|" + strings.Repeat("n", 61) + ":7|Sleep|": {{}},
	} {
		f := strings.Split(row, "|")
		list := []map[string]string{{"user": f[0], "host": f[1], "command": f[2], "info": f[3]}}
		if got := loggedIn(list, true, "solevip_member"); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", row, got, want)
		}
	}
}

package api_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/ipmi"
	"github.com/solevip/solevip/fence/redfish"
	"github.com/solevip/solevip/internal/problem"
)

// TestFailedFenceInAFewWords takes the devices' own errors, so that their texts and these words stay together.
func TestFailedFenceInAFewWords(t *testing.T) {
	long := strings.Repeat("cmd: rakp1 failed with cipher suite id (17), ", 9)
	for _, row := range []struct{ name, detail, want string }{
		{"wrong password", fmt.Sprintf("level 1: ipmi 10.1.0.5 status: %v (user fence, OPERATOR): %s", ipmi.ErrAuth, long), "ipmi 10.1.0.5: wrong user name, password or rights"},
		{"wrong password by redfish", fmt.Sprintf("level 1: redfish 10.1.0.5:4430 off: %v (user fence): 401", redfish.ErrAuth), "redfish 10.1.0.5:4430: wrong user name, password or rights"},
		{"dead BMC", fmt.Sprintf("level 1: ipmi 10.1.0.5 status: %v at 10.1.0.5:623", ipmi.ErrUnreachable), "ipmi 10.1.0.5: no answer"},
		{"no session", fmt.Sprintf("level 1: ipmi 10.1.0.5 status: %v (user fence)", ipmi.ErrFull), "ipmi 10.1.0.5: the device has no free session"},
		{"suites", fmt.Sprintf("level 1: ipmi 10.1.0.5 status: %v (user fence)", ipmi.ErrCipher), "ipmi 10.1.0.5: no cipher suite in common"},
		{"starts", fmt.Sprintf("level 1: ipmi 10.1.0.5 status: %v", ipmi.ErrStarting), "ipmi 10.1.0.5: the device is still starting"},
		{"certificate", fmt.Sprintf("level 1: redfish 10.1.0.5 status: %v: x509", redfish.ErrUntrusted), "redfish 10.1.0.5: the device's certificate isn't trusted"},
		{"another machine", fmt.Sprintf("level 1: ipmi 10.1.0.5: %v: it says 7", fence.ErrOtherMachine), "ipmi 10.1.0.5: the device may control a different machine"},
		{"lies", fmt.Sprintf("level 1: ipmi 10.1.0.5: %v", fence.ErrNotBelieved), "ipmi 10.1.0.5: the device reported power off while the node was running"},
		{"guesses", fmt.Sprintf("level 1: agent fence_virsh: %v (x)", fence.ErrGuess), "agent fence_virsh: the device reports power off, but that reading is unreliable"},
		{"stuck", "level 1: ipmi 10.1.0.5: not off 9.8s after the command (time limit of proof after the command, 10s)", "ipmi 10.1.0.5: the power is still on"},
		{"two levels", "level 1: ipmi 10.1.0.5 status: no answer; level 2: script /etc/pdu.sh status: exit status 1: no route to the strip", "ipmi 10.1.0.5: no answer; script /etc/pdu.sh: exit status 1: no route to the strip"},
		{"something new", "level 1: script /x status: " + long, "script /x: " + long[:80] + "…"},
		{"no level", "the fencer's daemon was restarted before the fence had a result", "the fencer's daemon was restarted before the fence had a result"},
	} {
		f := api.Fence{Target: "db1", State: "failed", Outcome: "unknown",
			Causes: problem.LegacyFenceCauses(row.detail)}
		if got := f.Cause(); got != row.want {
			t.Errorf("%s: %q, want %q", row.name, got, row.want)
		}
	}
}

func TestSettledFencesAreNoNews(t *testing.T) {
	now := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	s := api.Status{Groups: []api.Group{{Name: "mail", Suspect: "db3"}}, Fences: []api.Fence{
		{Target: "db1", Outcome: "off", At: "2026-01-02T11:30:00Z"},
		{Target: "db2", At: "2026-01-01T11:30:00Z"}, // under way
		{Target: "db3", Outcome: "unknown", At: "2026-01-01T11:30:00Z"},
		{Target: "db4", Outcome: "off", At: "2026-01-01T11:30:00Z"},
	}}
	var got []string
	for _, f := range s.News(now) {
		got = append(got, f.Target)
	}
	if strings.Join(got, " ") != "db1 db2 db3" {
		t.Errorf("news are %v", got)
	}
}

func TestCausesAreAnArrayInJSON(t *testing.T) {
	const causes = `"causes":[{"level":2,"device":"pdu","code":"of-a-later-release","what":"it is on fire"}]`
	var f api.Fence
	if err := json.Unmarshal([]byte(`{"detail":"level 1: x: no answer",`+causes+`}`), &f); err != nil || f.Cause() != "pdu: it is on fire" {
		t.Fatalf("%q, %v", f.Cause(), err)
	}
	if text, err := json.Marshal(f); err != nil || !strings.Contains(string(text), causes) {
		t.Errorf("%s, %v", text, err)
	}
}

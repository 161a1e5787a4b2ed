package redfish

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/test/kit/redfishbmc"
)

// housed is a BMC whose one system says Off once it was told to, and is in the chassis that links name. They
// answer as resources, by id, has it; what isn't there isn't found.
func housed(t testing.TB, links string, resources func(id string) string) *redfishbmc.BMC {
	m := alone(t)
	var power atomic.Value
	power.Store("On")
	m.Will(func(w http.ResponseWriter, r *http.Request) bool {
		id, isChassis := strings.CutPrefix(r.URL.Path, "/redfish/v1/Chassis/")
		switch {
		case r.Method == http.MethodPost:
			power.Store("Off")
			w.WriteHeader(http.StatusNoContent)
		case isChassis && resources(id) != "":
			fmt.Fprint(w, resources(id))
		case r.URL.Path == systems+"/1":
			fmt.Fprintf(w, `{"Id": "1", "PowerState": %q, "Links": %s, "Actions": {"#ComputerSystem.Reset": {"target": %q}}}`,
				power.Load(), links, systems+"/1/Actions/ComputerSystem.Reset")
		default:
			return false
		}
		return true
	})
	return m
}

func TestChassisMustBeOffToo(t *testing.T) {
	const one, two = `{"Chassis": [{"@odata.id": "/redfish/v1/Chassis/1"}]}`, `{"Chassis": [{"@odata.id": "/redfish/v1/Chassis/1"}, {"@odata.id": "/redfish/v1/Chassis/2/"}]}`
	for _, row := range []struct {
		name, links string
		chassis     map[string]string
		want        fence.PowerState
	}{
		{"no links", `null`, nil, fence.PowerOff},
		{"no chassis", `{"ManagedBy": []}`, nil, fence.PowerOff},
		{"links that are none", `{"Chassis": 7}`, nil, fence.PowerOff},
		{"off", one, map[string]string{"1": `{"PowerState": "Off"}`}, fence.PowerOff},
		{"on", one, map[string]string{"1": `{"PowerState": "On", "ChassisType": "RackMount"}`}, fence.PowerOn},
		{"on its way", one, map[string]string{"1": `{"PowerState": "PoweringOff"}`}, fence.PowerOn},
		{"a link without a list", `{"Chassis": {"@odata.id": "/redfish/v1/Chassis/1"}}`, map[string]string{"1": `{"PowerState": "On"}`}, fence.PowerOn},
		{"bare paths", `{"Chassis": ["/redfish/v1/Chassis/1"]}`, map[string]string{"1": `{"PowerState": "On"}`}, fence.PowerOn},
		{"without a power state", one, map[string]string{"1": `{"PowerState": null}`}, fence.PowerOff},
		{"a state that nobody knows", one, map[string]string{"1": `{"PowerState": "Dim"}`}, fence.PowerUnknown},
		{"one of two on", two, map[string]string{"1": `{"PowerState": "Off"}`, "2/": `{"PowerState": "On"}`}, fence.PowerOn},
		{"a blade and its enclosure", two, map[string]string{
			"1": `{"PowerState": "Off", "ChassisType": "Blade"}`, "2/": `{"PowerState": "On", "ChassisType": "Enclosure"}`,
		}, fence.PowerOff},
		{"a blade that runs, and its enclosure", two, map[string]string{
			"1": `{"PowerState": "On", "ChassisType": "Blade"}`, "2/": `{"PowerState": "On", "ChassisType": "Enclosure"}`,
		}, fence.PowerOn},
		{"a blade that names what it is in", two, map[string]string{
			"1": `{"PowerState": "Off", "Links": {"ContainedBy": {"@odata.id": "/redfish/v1/Chassis/2"}}}`, "2/": `{"PowerState": "On"}`,
		}, fence.PowerOff},
		{"a machine that runs, and a card in it that is off", two, map[string]string{
			"1": `{"PowerState": "Off", "ChassisType": "Card", "Links": {"ContainedBy": {"@odata.id": "/redfish/v1/Chassis/2"}}}`, "2/": `{"PowerState": "On", "ChassisType": "RackMount"}`,
		}, fence.PowerOn},
		{"a chassis that is said to be in itself", one, map[string]string{
			"1": `{"PowerState": "On", "Links": {"ContainedBy": {"@odata.id": "/redfish/v1/Chassis/1"}}}`,
		}, fence.PowerOn},
		{"two that are said to be in each other", two, map[string]string{
			"1": `{"PowerState": "On", "Links": {"ContainedBy": {"@odata.id": "/redfish/v1/Chassis/2"}}}`, "2/": `{"PowerState": "On", "Links": {"ContainedBy": {"@odata.id": "/redfish/v1/Chassis/1"}}}`,
		}, fence.PowerOn},
		{"the enclosure alone", one, map[string]string{"1": `{"PowerState": "On", "ChassisType": "Enclosure"}`}, fence.PowerOff},
		{"a chassis of several systems", one, map[string]string{
			"1": `{"PowerState": "On", "Links": {"ComputerSystems": [{"@odata.id": "/redfish/v1/Systems/1"}, {"@odata.id": "/redfish/v1/Systems/2"}]}}`,
		}, fence.PowerOff},
	} {
		t.Run(row.name, func(t *testing.T) {
			d := device(t, housed(t, row.links, func(id string) string { return row.chassis[id] }), Options{})
			read(t, d, fence.PowerOn)
			if err := d.Off(t.Context(), shot); err != nil {
				t.Fatal(err)
			}
			read(t, d, row.want)
			if said := d.Remark(); (said != "") != (row.want == fence.PowerOn) {
				t.Errorf("remark %q", said)
			}
		})
	}
}

// TestChassisThatCannotBeRead is known of while the machine is on, and not only when it was shot.
func TestChassisThatCannotBeRead(t *testing.T) {
	const links = `{"Chassis": [{"@odata.id": "/redfish/v1/Chassis/1"}]}`
	for name, instead := range map[string]string{"not found": "", "not JSON": "please log in"} {
		says := instead
		d := device(t, housed(t, links, func(string) string { return says }), Options{})
		if power, err := d.Status(t.Context(), shot); power != fence.PowerUnknown || err == nil || !strings.Contains(err.Error(), "/redfish/v1/Systems/1 is on, and its chassis") {
			t.Errorf("%s while the machine is on: %v, %v", name, power, err)
		}
		says = `{"PowerState": "On"}`
		read(t, d, fence.PowerOn)
		if err := d.Off(t.Context(), shot); err != nil {
			t.Fatal(err)
		}
		says = instead
		read(t, d, fence.PowerUnknown)
	}
}

// OpenBMC on x86 calls the system off at once, and holds the power button for seconds.
func TestChainAwaitsTheChassis(t *testing.T) {
	const lag = 300 * time.Millisecond
	for name, never := range map[string]bool{"it goes off later": false, "it never goes off": true} {
		t.Run(name, func(t *testing.T) {
			began := time.Now()
			m := housed(t, `{"Chassis": [{"@odata.id": "/redfish/v1/Chassis/chassis"}]}`, func(string) string {
				if never || time.Since(began) < lag {
					return `{"PowerState": "On"}`
				}
				return `{"PowerState": "Off"}`
			})
			var r fence.Result
			if d := device(t, m, Options{}); never {
				r = runWithin(t, d, stuckProof)
			} else {
				r = run(t, d)
			}
			switch {
			case never && (r.Outcome != fence.NotOff || !strings.Contains(r.Detail, "system 1 reports Off, but its chassis chassis reports On")):
				t.Errorf("got %+v", r)
			case !never && (r.Outcome != fence.Off || time.Since(began) < lag):
				t.Errorf("got %+v after %v", r, time.Since(began))
			}
		})
	}
}

// OpenBMC calls everything off after a restart, until it has found out.
func TestOffOfABMCThatStartsIsUnknown(t *testing.T) {
	const links = `{"ManagedBy": [{"@odata.id": "/redfish/v1/Chassis/bmc"}]}` // a manager, where this BMC has room for one
	for state, want := range map[string]fence.PowerState{
		`{"Status": {"State": "Starting"}}`: fence.PowerUnknown,
		`{"Status": {"State": "Enabled"}}`:  fence.PowerOff,
		`{"Status": null}`:                  fence.PowerOff,
		``:                                  fence.PowerOff, // not found
	} {
		d := device(t, housed(t, links, func(string) string { return state }), Options{})
		read(t, d, fence.PowerOn)
		if err := d.Off(t.Context(), shot); err != nil {
			t.Fatal(err)
		}
		got, err := d.Status(t.Context(), shot)
		if got != want || errors.Is(err, ErrStarting) != (want == fence.PowerUnknown) {
			t.Errorf("%s: %v (%v), want %v", state, got, err, want)
		}
	}
}

package api

import "testing"

func TestANodesStateSaysOnlyWhatIsCurrent(t *testing.T) {
	armed := &Watchdog{Armed: true, Evidence: true, TimeoutMS: 2000}
	for want, n := range map[string]Machine{
		"online, watchdog of 2s armed":                 {Watchdog: armed},
		"not responding":                               {Silent: true, Watchdog: armed},
		"fenced, off":                                  {Fenced: true, Watchdog: armed},
		"not responding, out of service":               {Silent: true, OutOfService: "ann"},
		"running, but not in contact with the cluster": {Self: true, Silent: true},
		"running, but declared dead":                   {Self: true, Fenced: true},
	} {
		if got := n.State(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAFenceIsToldInPlainWords(t *testing.T) {
	for want, f := range map[string]Fence{
		"db2 is fencing db1 for group shop":                 {Group: "shop"},
		"db2 is fencing db1 as ordered by ann (smoke)":      {Operator: "ann", Reason: "smoke"},
		"db2 fenced db1: db1 is confirmed powered off":      {Outcome: "off", Evidence: "power-off-verified"},
		"db2 failed to fence db1: the power did not go off": {Outcome: "not-off"},
		"db2 powered db1 on again (ipmi)":                   {Outcome: "on", Group: "shop", Method: "ipmi"},
		"db2 failed to power db1 on again":                  {Outcome: "not-on"},
		"ann unfenced db1, which may hold groups again":     {State: "lifted", Operator: "ann"},
		"ann confirmed that db1 has stopped (no cords)": {
			Outcome: "off", Evidence: "operator-attested", Method: "operator ann", Detail: "no cords",
		},
	} {
		if f.By, f.Target = "db2", "db1"; f.Text() != want {
			t.Errorf("got %q, want %q", f.Text(), want)
		}
	}
}

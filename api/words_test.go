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

package lab

import (
	"strings"
	"testing"
)

// A lab has the further arbiters only where they keep its ledger.
func TestFurtherArbitersAreARemoteLedgers(t *testing.T) {
	plain, remote := Options{}, Options{Remote: true}
	if err := plain.known("arb2"); err == nil || !strings.Contains(err.Error(), "there are db1, db2 and arb") {
		t.Errorf("a machine that there isn't: %v", err)
	}
	if err := remote.known("arb2"); err != nil {
		t.Error(err)
	}
	cut := OneWay("arb3", "db1")[0]
	if err := plain.check(cut); err == nil || !strings.Contains(err.Error(), "the switch has client, db1") {
		t.Errorf("a port that there isn't: %v", err)
	}
	if err := remote.check(cut); err != nil {
		t.Error(err)
	}
	if got, want := Describe(remote.FromPeers("db1")), "db1 <-> db2, arb <-> db1, arb2 <-> db1, arb3 <-> db1"; got != want {
		t.Errorf("cut from its peers: %q, want %q", got, want)
	}
	o := Options{Name: "x", Binary: "/solevip", Switch: []string{"/switch"}, Remote: true, Etcd: []string{"http://10.77.0.13:2379"}}
	if _, err := o.withDefaults(); err == nil || !strings.Contains(err.Error(), "choose one") {
		t.Errorf("two ledgers: %v", err)
	}
}

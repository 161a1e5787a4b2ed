package hello

import (
	"encoding/json"
	"testing"
)

// Other releases send and read these keys.
func TestTheWireFormatStays(t *testing.T) {
	const sent = `{"id":"a/1","nodes":["a"],"ledger":"l","pledge":["a/1"],"servers":[{"id":"a/1","voter":true}],` +
		`"term":2,"last":3,"last_term":1,"has":{"a/1":3},"lapsed":true,"waits":"w","sums":{"3":"s"},"build":"b",` +
		`"restored":{"a":5},"leads":true,"slow":true,"leader":"a","leaves":true,"writes_ns":6,"reaches":["b"],` +
		`"paths":{"b":{"address":"b:1"}},"relays":true,"stranded":true}`
	var a Answer
	err := json.Unmarshal([]byte(sent), &a)
	if got, _ := json.Marshal(a); err != nil || string(got) != sent {
		t.Errorf("%s, %v", got, err)
	}
}

func TestALeaderIsMoreReliableThanAHigherTerm(t *testing.T) {
	formed := []Server{{ID: "a/1"}}
	peers := map[string]Answer{
		"leader": {ID: "leader", Servers: formed, Term: 2, Leads: true},
		"ahead":  {ID: "ahead", Servers: formed, Term: 5},
		"behind": {ID: "behind", Servers: formed, Term: 3},
		"empty":  {ID: "empty", Term: 9},
	}
	for _, want := range []string{"leader", "ahead", "behind"} {
		if got := Newest(peers).ID; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		delete(peers, want)
	}
	if got := Newest(peers); got != nil {
		t.Errorf("without a ledger: %+v", got)
	}
}

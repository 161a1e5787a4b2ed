package settings

import (
	"fmt"
	"testing"
)

func TestNamesDoNotDependOnTheOrderOfTheFile(t *testing.T) {
	n := &Node{Self: "b", Peers: []Peer{{Name: "c"}, {Name: "b"}, {Name: "a"}}}
	if got := fmt.Sprint(n.Others(), n.Names()); got != "[a c] [a b c]" {
		t.Error(got)
	}
	if n.Peer("a").Name != "a" || n.Peer("z") != (Peer{}) {
		t.Errorf("a is %+v, and z is %+v", n.Peer("a"), n.Peer("z"))
	}
}

package nodeconf

import (
	"fmt"
	"testing"
)

func TestNamesDoNotDependOnTheOrderOfTheFile(t *testing.T) {
	c := &Config{Self: "b", Peers: []Peer{{Name: "c"}, {Name: "b"}, {Name: "a"}}}
	if got := fmt.Sprint(c.Others(), c.Names()); got != "[a c] [a b c]" {
		t.Error(got)
	}
	if c.Peer("a").Name != "a" || c.Peer("z") != (Peer{}) {
		t.Errorf("a is %+v, and z is %+v", c.Peer("a"), c.Peer("z"))
	}
}

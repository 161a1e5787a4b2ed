package conn

import (
	"bytes"
	"testing"

	"github.com/solevip/solevip/vrrp"
)

// No echo may ever be taken for an advert.
func FuzzEcho(f *testing.F) {
	f.Add(echo{echoRequest, tagOf("db1"), [8]byte{1}}.marshal())
	f.Add([]byte(echoHeader))
	f.Fuzz(func(t *testing.T, b []byte) {
		e, ok := parseEcho(b)
		if !ok {
			return
		}
		if !bytes.Equal(e.marshal(), b) {
			t.Errorf("%x comes back as %x", b, e.marshal())
		}
		if a, err := vrrp.Parse(b, Group, Group); err == nil {
			t.Errorf("it is an advert: %v", a)
		}
	})
}

func TestOnlyRepliesToThisTrialCount(t *testing.T) {
	tr := &trial{nodes: []string{"a", "b", "c"}, nonce: [8]byte{1}}
	tr.noteReply(echo{echoReply, tagOf("a"), [8]byte{2}})
	tr.noteReply(echo{echoReply, tagOf("x"), tr.nonce})
	tr.noteReply(echo{echoReply, tagOf("b"), tr.nonce})
	tr.noteReply(echo{echoReply, tagOf("b"), tr.nonce})
	if len(tr.Replied) != 1 || tr.Replied[0] != "b" {
		t.Errorf("replied: %v", tr.Replied)
	}
}

package fencer

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/mailbox"
)

func TestFreshChecksHideNoRank(t *testing.T) {
	c := FreshChecks{request: "17", passed: map[string]string{"db2": "5", "db3": "6"}}
	ranks := map[string]arbiter.Rank{"a": {Priority: 1}, "fence": {Priority: 2}}
	n := arbiter.Node{Ranks: " drain\tx\n" + c.Lines() + arbiter.Ranks(ranks, nil)}
	for key, want := range map[string]string{requestKey: "17", answerKey + "db3": "6", answerKey + "db": ""} {
		if got := lookUp(n, key); got != want {
			t.Errorf("%q is %q, want %q", key, got, want)
		}
	}
	for group, want := range ranks {
		if got, _ := n.Rank(group); got != want {
			t.Errorf("the rank of %s is %+v", group, got)
		}
	}
}

func TestARequestForChecksReplacesNoEarlierOne(t *testing.T) {
	f := Fencer{checkRequests: make(chan func(), 1), mailbox: mailbox.New(0, nil)}
	var done string
	f.RequestChecks(func() { done += "drain " })
	f.RequestChecks(func() { done += "failback" })
	(<-f.checkRequests)()
	if f.mailbox.Drain(func() time.Duration { return 0 }); done != "drain failback" {
		t.Errorf("one round has answered %q", done)
	}
}

package mariadb

import (
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestLostAnswers: the link is cut when the partner has received commits and its acknowledgements
// are on their way. The server would wait for ever, with the partner connected.
func TestLostAnswers(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	to := a.link()
	must(t, b.Follow(b.ctx(), to.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
	check := func() bool { a.check(); return true }
	all := a.shop(10)
	for range 3 {
		all.more(20)
		to.answers.Lock()
		a.await("commits wait, and the standby has them", func() bool {
			return a.check().Waiting > 5 && a.get("SELECT @@gtid_binlog_pos") == b.get("SELECT @@gtid_slave_pos")
		})
		to.cut()
		to.answers.Unlock()
		before := all.count()
		a.await("orders are acknowledged again", func() bool { return check() && all.count() > before+20 })
	}

	to.answers.Lock()
	a.await("commits wait", func() bool { return a.check().Waiting > 5 })
	to.cut()
	to.answers.Unlock()
	must(t, a.EnableSync(a.ctx(), b.peer))
	all.more(20)
	must(t, a.Kill(a.ctx()))
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	b.has(all)
}

// TestWaitThatSomebodyEnds: KILL QUERY acknowledges a commit that only the writer has. Then the
// state is unsure, so that the partner isn't taken for complete, until it has the commit.
func TestWaitThatSomebodyEnds(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	b.do("STOP SLAVE IO_THREAD")
	a.await("the standby is gone", func() bool { return len(a.check().Answering) == 0 })
	client, ended := a.client("app"), make(chan error, 1)
	go func() { _, err := client.Exec("INSERT INTO shop.orders VALUES (1000000, 'a')"); ended <- err }()
	a.await("the commit waits", func() bool { return a.check().Waiting == 1 })
	if !a.check().Waits {
		t.Error("the wait counts as off, though nobody ended it")
	}
	a.do("KILL QUERY " + a.get("SELECT id FROM information_schema.processlist WHERE state LIKE '%semi-sync ACK%'"))
	if err := <-ended; err != nil {
		t.Fatalf("not acknowledged after all: %v", err)
	}
	if state := a.check(); !state.Waits || !strings.Contains(state.Unsure, "KILL QUERY") {
		t.Errorf("%+v", state)
	}
	must(t, b.Follow(b.ctx(), a.peer, true))
	a.await("the standby has it", func() bool {
		state := a.check()
		return state.Waits && state.Unsure == "" && len(state.Problems) == 0 && !slices.Contains(state.Due, dbstate.Confirm)
	})
}

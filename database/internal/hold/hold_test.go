package hold

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/golden"
)

// TestScenarios plays lines of the form "TIME WORD... => VERDICT". A line that begins with "==="
// starts a new machine.
func TestScenarios(t *testing.T) {
	golden.Scenarios(t, "testdata/*.txt", func(t *testing.T, text string) string {
		var out strings.Builder
		var m Machine
		for line := range strings.Lines(text) {
			words := strings.Fields(line)
			switch {
			case len(words) == 0 || words[0] == "#":
			case words[0] == "===" && slices.Contains(words, "(inherited)"):
				m = Inherited()
			case words[0] == "===":
				m = Machine{}
			default:
				step, _, _ := strings.Cut(strings.TrimSpace(line), " =>")
				line = fmt.Sprintf("%s => %s\n", step, play(t, &m, strings.Fields(step)))
			}
			out.WriteString(line)
		}
		return out.String()
	})
}

func play(t *testing.T, m *Machine, words []string) string {
	now, err := time.ParseDuration(words[0])
	if err != nil {
		t.Fatal(err)
	}
	has := func(word string) bool { return slices.Contains(words, word) }
	s := &Sample{Waits: !has("wait-off"), Waiting: has("client") || has("heartbeat"), Client: has("client")}
	if words[1] == "no-answer" {
		s = nil
	} else if _, err := fmt.Sscanf(words[1], "%d/%d", &s.Confirmed, &s.Written); err != nil {
		t.Fatalf("%v: %v", words, err)
	}
	ledger := MayFailOver
	if has("alone") {
		ledger = Alone
	} else if has("detached") {
		ledger = Detached
	}
	if s != nil {
		s.Began, s.Interrupted = now, has("interrupted")
		addBacklog(s, words)
	}
	ports := func() []uint16 { ports, _ := m.Waiting(); return ports }
	v := m.Step(now, ledger, s)
	out := map[Verdict]string{
		Held: "HELD", Narrowed: fmt.Sprint("ONLY ", ports()), Confirmed: "pass", NoStandby: "pass, no standby",
	}[v]
	if m.Transfer().Runs(now) {
		out += ", receiving"
	}
	if now > 0 && m.Transfer().FastAt == now {
		out += " fast"
	}
	return out
}

// addBacklog reads the words that testdata/bulk.txt explains.
func addBacklog(s *Sample, words []string) {
	b := &dbstate.Backlog{Incomplete: slices.Contains(words, "incomplete")}
	for _, word := range words {
		var w dbstate.Waiter
		stream := dbstate.Stream{To: netip.MustParseAddrPort("[fd00::2]:40000")}
		if _, err := fmt.Sscanf(word, "%d@%d", &w.Port, &w.Position); err == nil {
			b.Waiters = append(b.Waiters, w)
		} else if _, err := fmt.Sscanf(word, "%dk+%dk", &stream.Delivered, &stream.Queued); err == nil {
			stream.Delivered, stream.Queued = stream.Delivered<<10, stream.Queued<<10
			s.Backlog, s.Stream = b, stream
		} else if word == "ended" {
			b.Ended = word
		}
	}
}

func TestAnEndlessWaitNeedsBoundedMemory(t *testing.T) {
	var m Machine
	const polls = 1000
	for i := range uint64(polls) {
		m.Step(time.Duration(i)*Every, MayFailOver, &Sample{Waits: true, Waiting: true, Client: true, Written: i + 1})
	}
	if len(m.pending) > maxPendingCommits {
		t.Errorf("%d marks", len(m.pending))
	}
	if v := m.Step(polls*Every, MayFailOver, &Sample{Waits: true, Written: polls, Confirmed: polls - 1}); v != Held {
		t.Errorf("the last commit is unconfirmed, and the verdict is: %v", v)
	}
}

func TestASteadyLagIsMeasuredClosely(t *testing.T) {
	var m Machine
	const polls = 240 // that the standby is behind
	for i := range uint64(10 * polls) {
		now := time.Duration(i) * Every
		m.Step(now, MayFailOver,
			&Sample{Waits: true, Waiting: true, Client: true, Written: i + polls + 1, Confirmed: i})
		want := min(now, polls*Every)
		if owed, client := m.Waited(now); owed != client || owed < want || owed > want+want/10 {
			t.Fatalf("at %v: waited %v and %v, want %v", now, owed, client, want)
		}
	}
}

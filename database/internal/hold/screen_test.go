package hold

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/network/screen"
	"github.com/solevip/solevip/test/kit/golden"
)

// TestScreenScenarios plays the lines that testdata/screen/cancels.txt explains.
func TestScreenScenarios(t *testing.T) {
	golden.Scenarios(t, "testdata/screen/*.txt", func(t *testing.T, text string) string {
		var out strings.Builder
		var p screenPlay
		for line := range strings.Lines(text) {
			switch words := strings.Fields(line); {
			case len(words) == 0 || words[0] == "#":
			case words[0] == "===":
				p = screenPlay{}
			default:
				step, _, _ := strings.Cut(strings.TrimSpace(line), " =>")
				line = fmt.Sprintf("%s => %s\n", step, p.step(t, strings.Fields(step)))
			}
			out.WriteString(line)
		}
		return out.String()
	})
}

type screenPlay struct {
	machine Machine
	screen  Screen
}

// hosts are a member's machine and another one. The host "?" is one that the server can't name.
var hosts = map[byte]netip.Addr{'m': netip.MustParseAddr("10.0.0.2"), 'x': netip.MustParseAddr("10.0.0.9")}

func parseEnd(word string) netip.AddrPort {
	port, _ := strconv.ParseUint(word[1:], 10, 16)
	return netip.AddrPortFrom(hosts[word[0]], uint16(port))
}

func formatEnd(a netip.AddrPort) string {
	if a.Addr() == hosts['m'] {
		return fmt.Sprint("m", a.Port())
	}
	return fmt.Sprint("x", a.Port())
}

func (p *screenPlay) step(t *testing.T, words []string) string {
	now, err := time.ParseDuration(words[0])
	if err != nil {
		t.Fatal(err)
	}
	has := func(word string) bool { return slices.Contains(words, word) }
	s := &Sample{Began: now, Waits: !has("wait-off"), Waiting: has("client") || has("heartbeat"), Client: has("client")}
	census := p.readCensus(now, words)
	if sessions, connections := p.screen.NeedsCensus(now, &p.machine); sessions && !has("no-census") {
		if s.Census, census.Complete = census, connections; !connections {
			census.Connections = nil
		}
	}
	if words[1] == "no-answer" {
		s = nil
	} else if _, err := fmt.Sscanf(words[1], "%d/%d", &s.Confirmed, &s.Written); err != nil {
		t.Fatalf("%v: %v", words, err)
	}
	ledger := MayFailOver
	if has("detached") {
		ledger = Detached
	}
	p.screen.Note(now, s)
	v := p.machine.Step(now, ledger, s)
	return p.describe(now, v, p.screen.Rules(now, &p.machine, v, has("kernel-holds")))
}

// readCensus also hands the stopped requests to the screen.
func (p *screenPlay) readCensus(now time.Duration, words []string) *Census {
	c := &Census{Members: []netip.Addr{hosts['m']}}
	for _, word := range words {
		kind, end, found := strings.Cut(word, ":")
		if !found {
			continue
		}
		from := parseEnd(end)
		switch kind {
		case "cancel", "request":
			p.screen.Add(now, screen.Request{From: from, Cancel: kind == "cancel"})
		case "replica", "idle", "writer":
			c.Sessions = append(c.Sessions, dbstate.Session{
				Addr: from.Addr(), Port: from.Port(), Exempt: kind == "replica", Writes: kind == "writer",
			})
		}
		if from.Addr().IsValid() {
			c.Connections = append(c.Connections, screen.Connection{From: from, Own: kind == "check"})
		}
	}
	return c
}

func (p *screenPlay) describe(now time.Duration, v Verdict, r screen.Rules) string {
	out := []string{map[Verdict]string{Held: "HELD", Confirmed: "flow", NoStandby: "flow"}[v]}
	add := func(applies bool, text string) {
		if applies {
			out = append(out, text)
		}
	}
	add(!r.Active(), "no screen")
	add(r.NewConnections, "stop new connections")
	add(r.Logins, "watch logins")
	for _, a := range r.Exempt {
		add(true, "exempt "+formatEnd(a))
	}
	for _, a := range r.LoggingIn {
		add(true, "let in "+formatEnd(a))
	}
	for _, due := range p.screen.Due(now, v) {
		add(due.Login && r.Logins, "PASS login "+formatEnd(due.From))
		add(!due.Login || !r.Logins, "PASS "+formatEnd(due.From))
	}
	add(p.screen.NeedsCommit(), "heartbeat")
	return strings.Join(out, ", ")
}

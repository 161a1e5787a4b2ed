package notify

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// errDown is a failure that may pass.
var errDown = errors.New("connection refused")

func alarm(n int) Event { return Event{Key: fmt.Sprint(n), Kind: Alarm, Text: fmt.Sprint(n)} }

func role(group string, r, was Role, epoch uint64) Event {
	return Event{Key: fmt.Sprint(group, r, epoch), Kind: RoleChanged, Group: group, Role: r, Was: was, Epoch: epoch}
}

// words are events as the tests write them.
func words(events []Event) string {
	var out []string
	for _, e := range events {
		w := e.Text
		if e.Kind == RoleChanged {
			w = fmt.Sprintf("%s:%s>%s/%d", e.Group, e.Was, e.Role, e.Epoch)
		}
		out = append(out, w)
	}
	return strings.Join(out, " ")
}

func TestLaneTellsInOrder(t *testing.T) {
	l := NewLane(Policy{Limit: 10})
	for i := range 3 {
		l.Put(0, alarm(i))
	}
	var told []string
	for range 3 {
		events, _ := l.Take(0)
		if second, _ := l.Take(0); second != nil {
			t.Fatalf("%v begins while %v is under way", second, events)
		}
		told = append(told, words(events))
		l.Done(0, nil)
	}
	if got := strings.Join(told, " "); got != "0 1 2" {
		t.Errorf("told %q", got)
	}
}

func TestLaneTellsOnlyTheNewestOfAGroup(t *testing.T) {
	l := NewLane(Policy{Limit: 10, Newest: true})
	l.Put(0, role("a", Holder, Backup, 5))
	running, _ := l.Take(0)
	for _, e := range []Event{
		role("a", Backup, Holder, 6), role("b", Holder, Backup, 2), alarm(1), role("a", Claiming, Backup, 7), alarm(2), role("a", Holder, Claiming, 7),
	} {
		l.Put(0, e)
	}
	l.Done(0, nil)
	got := []string{words(running)}
	for {
		events, missed := l.Take(0)
		if events == nil {
			break
		}
		if missed != 0 {
			t.Errorf("%s: says that %d were missed, but newer ones took their place", words(events), missed)
		}
		got = append(got, words(events))
		l.Done(0, nil)
	}
	// What the script was told last, and what is true now: the steps between are skipped, the epoch is the newest.
	want := "a:backup>holder/5 b:backup>holder/2 1 2 a:holder>holder/7"
	if diff := strings.Join(got, " "); diff != want {
		t.Errorf("told %s\nwant %s", diff, want)
	}
}

func TestLaneThatIsFullDropsTheOldestAndSaysSo(t *testing.T) {
	l := NewLane(Policy{Limit: 3, First: time.Second, Most: time.Second})
	for i := range 3 {
		l.Put(0, alarm(i))
	}
	l.Take(0)
	l.Done(0, ErrNobody) // the first one waits again, and is the oldest
	dropped := 0
	for i := 3; i < 8; i++ {
		dropped += l.Put(0, alarm(i))
	}
	events, missed := l.Take(time.Second)
	if words(events) != "5" || missed != 5 || dropped != 5 || l.Len() != 3 {
		t.Errorf("tells %q with %d missed; %d were dropped, %d are there", words(events), missed, dropped, l.Len())
	}
	l.Done(time.Second, nil)
	if events, missed = l.Take(time.Second); words(events) != "6" || missed != 0 {
		t.Errorf("then %q with %d missed: they were told of already", words(events), missed)
	}
}

func TestLaneTriesAgainEverLaterAndGivesUp(t *testing.T) {
	l := NewLane(Policy{Limit: 3, First: time.Second, Most: 5 * time.Second, For: 20 * time.Second})
	l.Put(0, alarm(1))
	l.Put(10*time.Second, alarm(2))
	var tries []string
	lost := 0
	for now := time.Duration(0); ; {
		at, some := l.Wake()
		if !some {
			break
		}
		now = max(now, at)
		events, _ := l.Take(now)
		tries = append(tries, fmt.Sprintf("%s at %v", words(events), now))
		lost += l.Done(now, errDown)
	}
	want := "1 at 0s, 1 at 1s, 1 at 3s, 1 at 7s, 1 at 12s, 1 at 17s, 2 at 17s, 2 at 18s, 2 at 20s, 2 at 24s, 2 at 29s"
	if got := strings.Join(tries, ", "); got != want || lost != 2 {
		t.Errorf("%d lost after\n%s, want 2 after\n%s", lost, got, want)
	}
}

func TestLaneComesBackWhenTheTargetSays(t *testing.T) {
	for after, want := range map[time.Duration]time.Duration{time.Minute: time.Minute, time.Millisecond: time.Second, 24 * time.Hour: 5 * time.Minute, -time.Hour: time.Second} {
		l := NewLane(Policy{Limit: 3, First: time.Second, Most: time.Minute})
		l.Put(0, alarm(1))
		l.Take(0)
		l.Done(0, fmt.Errorf("hook: %w", Later{after, errDown}))
		if at, _ := l.Wake(); at != want {
			t.Errorf("told to come again after %v, it comes after %v, want %v", after, at, want)
		}
	}
}

func TestLaneDoesNotRepeatWhatWasRefused(t *testing.T) {
	l := NewLane(Policy{Limit: 3, First: time.Minute, Most: time.Minute})
	l.Put(0, alarm(1))
	l.Put(0, alarm(2))
	l.Take(0)
	if lost := l.Done(0, fmt.Errorf("%w: 404", ErrRefused)); lost != 1 {
		t.Errorf("%d lost", lost)
	}
	if events, missed := l.Take(0); words(events) != "2" || missed != 1 {
		t.Errorf("tells %q with %d missed", words(events), missed)
	}
}

func TestLaneGathersAndPauses(t *testing.T) {
	l := NewLane(Policy{Limit: 9, Batch: 9, Gather: 2 * time.Second, Pause: 30 * time.Second})
	l.Put(0, alarm(1))
	l.Put(time.Second, alarm(2))
	if events, _ := l.Take(time.Second); events != nil {
		t.Fatalf("%q goes before others could join it", words(events))
	}
	events, _ := l.Take(2 * time.Second)
	l.Put(2*time.Second, alarm(3))
	l.Done(3*time.Second, nil)
	l.Put(20*time.Second, alarm(4))
	at, _ := l.Wake()
	next, _ := l.Take(at)
	if words(events) != "1 2" || at != 33*time.Second || words(next) != "3 4" {
		t.Errorf("%q, then %q at %v", words(events), words(next), at)
	}
}

func TestLaneThatClosesTriesEverythingOnceMore(t *testing.T) {
	l := NewLane(Policy{Limit: 9, Gather: time.Hour, Pause: time.Hour, First: time.Hour, Most: time.Hour})
	for i := range 3 {
		l.Put(0, alarm(i))
	}
	l.Close()
	var tries []string
	for _, err := range []error{errDown, ErrNobody, nil} {
		events, _ := l.Take(0)
		tries = append(tries, words(events))
		l.Done(0, err)
	}
	if got := strings.Join(tries, " "); got != "0 1 2" || l.Len() != 0 {
		t.Errorf("tried %q, %d left", got, l.Len())
	}
}

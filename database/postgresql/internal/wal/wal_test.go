package wal

import (
	"fmt"
	"testing"
)

func history(t *testing.T, of Timeline, text string) History {
	t.Helper()
	h, err := ParseHistory(of, text)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestWhereTwoHistoriesFork(t *testing.T) {
	own := history(t, 2, "# a comment\n1\t0/500\tno recovery target\n")
	for _, row := range []struct {
		name  string
		other History
		want  LSN
	}{
		{"the same history", own, Endless},
		{"the former primary", history(t, 1, ""), 0x500},
		{"a successor", history(t, 3, "1 0/500\n\n2 1/0\n"), 1 << 32},
		{"another promotion to the same number", history(t, 2, "1 0/400\n"), 0x400},
	} {
		if got := own.Fork(row.other); got != row.want || row.other.Fork(own) != got {
			t.Errorf("%s: fork at %v, want %v", row.name, got, row.want)
		}
	}
	if _, err := ParseHistory(2, "1 nowhere\n"); err == nil {
		t.Error("a damaged history file is accepted")
	}
}

func TestTheSegmentOfASwitchBelongsToTheLaterTimeline(t *testing.T) {
	h := history(t, 10, "1 1/2000100\n")
	for at, want := range map[LSN]string{
		0x101FFFFFF: "000000010000000100000001",
		0x102000000: "0000000A0000000100000002",
	} {
		if got := h.SegmentFile(at, 16<<20); got != want {
			t.Errorf("%v is in %s, want %s", at, got, want)
		}
	}
}

func TestWhichLaterTimelineTheDataMayBeOn(t *testing.T) {
	const control = `Database cluster state: %s
Latest checkpoint location: 0/400
Latest checkpoint's TimeLineID: 1
Minimum recovery ending location: %s
Min recovery ending loc's timeline: 1
Backup start location: 0/0
`
	for _, row := range []struct {
		name, state, minimum, fork string
		want                       bool
	}{
		{"a standby at the fork", "in archive recovery", "0/500", "0/500", true},
		{"a standby past the fork", "in archive recovery", "0/501", "0/500", false},
		{"a checkpoint that begins at the fork", "shut down in recovery", "0/0", "0/400", false},
		{"a primary", "shut down", "0/0", "0/500", false},
	} {
		c, err := ParseControl(fmt.Sprintf(control, row.state, row.minimum), false)
		if err != nil || c.Restoring || c.MayBeOn(history(t, 2, "1 "+row.fork)) != row.want {
			t.Errorf("%s: %+v, %v", row.name, c, err)
		}
	}
	if _, err := ParseControl("", false); err == nil {
		t.Error("empty output is accepted")
	}
}

func TestPositionsInTheSpellingOfVersion19(t *testing.T) {
	const control = `Database cluster state:               shut down
Latest checkpoint location:           0/0174FF18
Latest checkpoint's TimeLineID:       1
Minimum recovery ending location:     0/00000000
Min recovery ending loc's timeline:   0
Backup start location:                %s
`
	for start, want := range map[string]bool{"0/00000000": false, "0/0": false, "0/02000028": true} {
		c, err := ParseControl(fmt.Sprintf(control, start), false)
		if err != nil || c.Restoring != want || c.Checkpoint.End != 0x174FF19 {
			t.Errorf("a backup start of %s: %+v, %v", start, c, err)
		}
	}
	for text, want := range map[string]bool{"0/03000060": true, "0/3000060": true, "0/30000600": false, "": false} {
		if LSN(0x3000060).In("1/0", text) != want {
			t.Errorf("0/3000060 equals %q: %v", text, !want)
		}
	}
	if LSN(0).In("", "unknown") {
		t.Error("a missing position counts as 0/0")
	}
}

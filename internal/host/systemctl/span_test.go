package systemctl

import (
	"testing"
	"time"
)

var spans = map[string]time.Duration{
	"1min 30s": 90 * time.Second, "2min 1.500000s": 121500 * time.Millisecond, "500ms": 500 * time.Millisecond,
	"1w 1d 1h": 193 * time.Hour, "1month": 2629800 * time.Second, "584542y 2w": year,
	"infinity": 0, "": 0, "0": 0, "-5s": 0, "1h 5x": 0,
}

func TestSpan(t *testing.T) {
	for text, want := range spans {
		if got := (Properties{"T": text}).Span("T"); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

func FuzzSpan(f *testing.F) {
	for text := range spans {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := (Properties{"T": text}).Span("T"); got < 0 || got > year {
			t.Errorf("%q: got %v", text, got)
		}
	})
}

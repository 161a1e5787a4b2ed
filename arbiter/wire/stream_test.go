package wire

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// Whoever is slow to take a record learns of the newest one, also when a reply without any came since.
func TestASlowReaderMissesNoNewestRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLink(LinkOptions{
			Peer: "arb", Go: func(f func()) bool { go f(); return true }, Quiet: func() time.Duration { return time.Minute },
			Dial: func(context.Context) (net.Conn, error) {
				here, there := net.Pipe()
				go func() {
					defer there.Close()
					var q Request
					if Read(there, &q, MaxRequest) != nil {
						return
					}
					for _, r := range []Reply{
						{Record: json.RawMessage(`{"index":7}`)},
						{Record: json.RawMessage(`{"index":8}`)},
						{Record: json.RawMessage(`{"index":9}`)},
						{Body: json.RawMessage(`"tick"`)},
						{}, // a tick that says nothing
					} {
						r.ID, r.More = q.ID, true
						if Write(there, r, MaxReply) != nil {
							return
						}
						time.Sleep(time.Millisecond) // so the reader has the first before the second comes
					}
					time.Sleep(time.Second)
				}()
				return here, nil
			},
		})
		var got []string
		_ = l.Stream(t.Context(), AskWatch, func(_ json.RawMessage, r *arbiter.Record) error {
			if r == nil {
				return nil
			}
			got = append(got, fmt.Sprint(r.Index))
			time.Sleep(100 * time.Millisecond)
			return nil
		})
		if !slices.Equal(got, []string{"7", "9"}) {
			t.Errorf("it learned of %v, want the first and the newest", got)
		}
	})
}

func TestOtherAnswersKeepAStreamAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		l := NewLink(LinkOptions{
			Dial: func(context.Context) (net.Conn, error) { return near, nil }, Go: func(f func()) bool { go f(); return true },
			Quiet: func() time.Duration { return time.Second },
		})
		go func() {
			var watch Request
			_ = Read(far, &watch, MaxRequest) // a failure shows in the time
			for range 10 {
				time.Sleep(700 * time.Millisecond)
				_ = Write(far, Reply{ID: watch.ID + 1}, MaxReply)
			}
		}()
		begun := time.Now()
		err := l.Stream(t.Context(), AskWatch, nil)
		if took := time.Since(begun); err == nil || took != 8*time.Second {
			t.Errorf("the stream ended after %v with %v, want a second after the last answer", took, err)
		}
	})
}

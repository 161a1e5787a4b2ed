package feed_test

import (
	"testing"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/feed"
)

func at(index uint64) arbiter.Record { return arbiter.Record{Index: index} }

// next is what a watcher would be handed now; false when there is nothing new.
func next(t *testing.T, w <-chan arbiter.Record) (uint64, bool) {
	t.Helper()
	select {
	case r, open := <-w:
		if !open {
			t.Fatal("the watch has ended")
		}
		return r.Index, true
	default:
		return 0, false
	}
}

func TestFeedIsShutUntilARecordIsConfirmed(t *testing.T) {
	f := feed.New()
	w, end := f.Watch()
	defer end()
	f.Agreed(at(7))
	if i, is := next(t, w); is {
		t.Errorf("a record that nobody confirmed was shown: %d", i)
	}
	f.Confirmed(at(5))
	if i, is := next(t, w); !is || i != 5 {
		t.Errorf("shown %d, %v; want 5", i, is)
	}
	f.Agreed(at(6))
	if i, is := next(t, w); !is || i != 6 {
		t.Errorf("shown %d, %v; want 6: an open feed takes what is agreed", i, is)
	}
}

func TestFeedNeverGoesBack(t *testing.T) {
	f := feed.New()
	f.Confirmed(arbiter.Record{})
	w, end := f.Watch()
	defer end()
	next(t, w) // the empty record of an open feed
	f.Agreed(at(3))
	f.Agreed(at(9))
	f.Confirmed(at(4))
	if i, is := next(t, w); !is || i != 9 {
		t.Errorf("a slow watcher is shown %d, %v; want the newest, 9", i, is)
	}
	if i, is := next(t, w); is {
		t.Errorf("then shown %d; want nothing", i)
	}
	if r, known := f.Record(); !known || r.Index != 9 {
		t.Errorf("the record is %d, %v; want 9", r.Index, known)
	}
}

func TestFeedEndsItsWatchers(t *testing.T) {
	f := feed.New()
	early, _ := f.Watch()
	ended, end := f.Watch()
	end()
	end() // twice is as good as once
	f.Close()
	late, _ := f.Watch()
	for name, w := range map[string]<-chan arbiter.Record{"open at the close": early, "ended before": ended, "begun after": late} {
		if _, open := <-w; open {
			t.Errorf("the watch %s is open", name)
		}
	}
}

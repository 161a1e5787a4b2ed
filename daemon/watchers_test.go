package daemon

import "testing"

func TestWatchersAreWokenOnce(t *testing.T) {
	poke := make(chan struct{}, 1)
	w := newWatchers()
	w.pokes[poke] = true
	w.wake()
	w.wake() // the first is not taken yet, and nobody may wait for that
	if len(poke) != 1 {
		t.Errorf("woken %d times", len(poke))
	}
}

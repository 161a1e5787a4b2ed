package crash

import "testing"

func TestWaits(t *testing.T) { t.Parallel() }

func TestPanics(t *testing.T) {
	go func() { panic("port in use") }()
	select {}
}

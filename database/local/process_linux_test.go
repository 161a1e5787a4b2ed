package local

import "testing"

func TestInitIsNeverSignalled(t *testing.T) {
	// Signal 0 only asks whether one could be sent.
	if err := ProcessOf(1).Signal(0); err == nil {
		t.Error("process 1 was signalled")
	}
}

//go:build linux

package demo

import (
	"testing"
	"time"

	"github.com/solevip/solevip/test/lab"
)

func TestStoryIsForNewcomers(t *testing.T) {
	tests := []struct{ name, text, want string }{
		{"a decision", `decided  group=db action="propose take db by db2/2b2b2bb9.5fd081d4 (fence) from db1/eb80a756.d88ff071 at epoch 1 beat 1" epoch=1`,
			"propose take db by db2 (fence) from db1 at epoch 1 beat 1"},
		{"a permit", `decided  group=db action="bind: permit db epoch 2 until 46m10.367179324s" epoch=2`, "bind: permit db epoch 2"},
		{"what the judge saw", "db2 answers for 10.77.0.50", "db2 answers for 10.77.0.50"},
		{"a step on the way", `claiming  group=db epoch=2 reason=promoting`, ""},
		{"Raft's own", `heartbeat timeout reached, starting election  from=raft last-leader-id=x`, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := plain(lab.Event{At: time.Now(), Text: tt.text}); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

package demo

import (
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

func TestStoryIsForNewcomers(t *testing.T) {
	tests := []struct{ name, text, want string }{
		{"a stage", `failover complete  group=db epoch=2 from=db1 took=1.52s`, "failover complete  from=db1 in 1.52s"},
		{"a boot", `starting  boot=db2/2b2b2bb9.5fd081d4`, "starting  boot=db2"},
		{"what the judge saw", "db2 answers for 10.77.0.50", "db2 answers for 10.77.0.50"},
		{"a step on the way", `registered with the cluster  boot=db2`, ""},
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

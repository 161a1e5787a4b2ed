package proc

import (
	"bytes"
	"os"
)

// ownScore is how soon this process goes when memory runs out (proc_pid_oom_score_adj(5)).
const ownScore = "/proc/self/oom_score_adj"

// replaceable starts a program that goes as soon as any other service when memory runs out. The
// daemon is among the last, and a program begins with the score of whoever starts it: a database
// that eats up the memory would have everything else ended before it. So the daemon has the
// ordinary score itself until the program has begun, for about a millisecond. It may always take
// its own back: the kernel keeps the lowest score that was given by somebody who may give any.
func replaceable(start func() error) error {
	scoring.Lock()
	defer scoring.Unlock()
	own, err := os.ReadFile(ownScore)
	if err != nil || string(bytes.TrimSpace(own)) == "0" || os.WriteFile(ownScore, []byte("0"), 0) != nil {
		return start() // as a container may have it, whose programs all have one score
	}
	defer os.WriteFile(ownScore, own, 0)
	return start()
}

package proc

import (
	"context"
	"slices"
	"time"
)

// A command of a program may make a process group of its own, as timeout(1) does. Nothing leads
// from the program to such a subgroup once the parent has died. So subgroups are noted while the
// program runs. A process that makes a session is a service, and not a command.

// subgroupPause is how often a program with a subject is searched for subgroups.
const subgroupPause = 250 * time.Millisecond

// await waits until the program is reaped, or kills it when ctx ends.
func (r *run) await(ctx context.Context, grace time.Duration) {
	for {
		var search <-chan time.Time
		if len(r.subjects) > 0 {
			search = time.After(subgroupPause)
		}
		select {
		case <-r.reaped:
			return
		case <-ctx.Done():
			r.terminate(ctx, grace)
			r.kill()
			return
		case <-search:
			r.noteSubgroups()
		}
	}
}

// noteSubgroups adds the new ones, and drops the empty ones, whose numbers may be used again.
func (r *run) noteSubgroups() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.group == 0 {
		return
	}
	var now []int
	for _, group := range r.subgroups {
		if groupExists(group) {
			now = append(now, group)
		} else {
			forget(group)
		}
	}
	for _, group := range groupsBelow(r.group) {
		if group != r.group && !slices.Contains(now, group) {
			now = append(now, group)
			note(group, r.subjects)
		}
	}
	r.subgroups = now
}

// groups lists the program's own group and then its subgroups. It is called with the lock.
func (r *run) groups(own int) []int { return append([]int{own}, r.subgroups...) }

package proc

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// noteDir is the directory in which the next daemon finds what this one ran; empty: there is none.
// A program that runs has a file named for its group, and a killed process one named by
// [killedName]; for a detached program see [detachedName]. The first line says where that number counts, and the others are the subjects.
var noteDir string

// killedName is the file of a killed process, by its number and its start.
const killedName = "killed-%d-%d"

// leftoverGrace is how long a starting daemon waits for killed processes, while its leases run.
const leftoverGrace = 50 * time.Millisecond

// EndLeftovers kills what an earlier daemon that died had running: the kernel ends only the programs themselves with it, and not
// what they had started, which would promote a database after its demotion. From then on programs are noted in dir, so it is called
// once, by the one daemon that has dir, before anything is run. [Stuck] finds the processes that don't end.
func EndLeftovers(dir string) (ended int, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return 0, err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return 0, err
	}
	noteDir = dir
	var all []<-chan struct{}
	for _, f := range files {
		killed, subjects, err := endLeftover(f.Name())
		if err != nil {
			return ended, err
		}
		if _, err := strconv.Atoi(f.Name()); err == nil { // the others were killed before
			ended += len(killed)
		}
		all = append(all, inherit(killed, subjects))
	}
	reapInherited()
	awaitAll(all, leftoverGrace)
	return ended, nil
}

// endLeftover kills what a note names, and leaves notes only of processes that were killed.
func endLeftover(name string) (killed []process, subjects []string, err error) {
	path := filepath.Join(noteDir, name)
	text, err := os.ReadFile(path)
	if os.IsNotExist(err) { // its process was found through its group, and has ended since
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	lines := strings.Split(string(text), "\n")
	if !strings.HasSuffix(lines[0], BootID()) || lines[0] == "" {
		return nil, nil, os.Remove(path)
	}
	place, subjects := lines[0], lines[1:]
	var p process
	if detached, is := detachedOf(name); is && detached.exists() {
		return nil, nil, nil
	}
	if _, err := fmt.Sscanf(name, killedName, &p.pid, &p.start); err == nil {
		if now, err := readProcess(p.pid); err == nil && now.is(p) {
			p = now
		}
		return []process{p}, subjects, nil
	}
	if group, err := strconv.Atoi(name); err == nil && group > 1 {
		killed = killTree(group, place)
	}
	for _, p := range killed {
		noteKilled(p, subjects)
	}
	return killed, subjects, os.Remove(path)
}

// inherit watches the killed processes of an earlier daemon's program, until the channel is closed.
func inherit(killed []process, subjects []string) <-chan struct{} {
	registry.Lock()
	registry.interrupted = append(registry.interrupted, subjects...)
	registry.Unlock()
	ended := make(chan struct{})
	register(subjects, &Hanging{Ended: ended, Processes: nameExisting(killed)})
	go func() {
		defer close(ended)
		awaitEnd(killed)
	}()
	return ended
}

func awaitAll(all []<-chan struct{}, limit time.Duration) {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for _, ended := range all {
		select {
		case <-ended:
		case <-timer.C:
			return
		}
	}
}

// note writes down that a group runs: its number, and in which session of which boot, as numbers are used again.
func note(group int, subjects []string) {
	if session, err := unix.Getsid(0); err == nil && noteDir != "" {
		writeNote(strconv.Itoa(group), sessionName(session), subjects)
	}
}

// forget is called when a group has ended, or what is left of it may stay.
func forget(group int) { removeNote(strconv.Itoa(group)) }

// noteKilled writes down a killed process. It may outlive its group, which then can't find it.
func noteKilled(p process, subjects []string) {
	if len(subjects) > 0 && noteDir != "" {
		writeNote(fmt.Sprintf(killedName, p.pid, p.start), BootID(), subjects)
	}
}

func forgetKilled(p process) { removeNote(fmt.Sprintf(killedName, p.pid, p.start)) }

// writeNote may fail on a full disk. The program runs all the same: to refuse every check and hook
// would be the worse.
func writeNote(name, place string, subjects []string) {
	text := strings.Join(append([]string{place}, subjects...), "\n")
	_ = os.WriteFile(filepath.Join(noteDir, name), []byte(text), 0o600)
}

func removeNote(name string) {
	if noteDir != "" {
		_ = os.Remove(filepath.Join(noteDir, name))
	}
}

func sessionName(session int) string { return strconv.Itoa(session) + " " + BootID() }

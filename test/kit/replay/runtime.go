package replay

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// ErrOtherGo means that the runtime's source is not as the patches expect it.
var ErrOtherGo = errors.New("the patches in test/kit/replay/runtime.go don't fit this release of Go")

// patch replaces the one place in a file of Go's source that reads like before.
type patch struct{ file, before, after string }

// atStart puts statements first in a function.
func atStart(file, signature, statements string) patch {
	return patch{file, signature + " {\n", signature + " {\n" + statements + "\n"}
}

// relinked has a package take its random numbers from another function of the runtime.
func relinked(file, to string) patch {
	return patch{file, "//go:linkname runtime_rand runtime.rand\n", "//go:linkname runtime_rand runtime." + to + "\n"}
}

const mapHashing = "internal/runtime/maps/runtime_alg.go"

var patches = []patch{
	// Choices come from the seed.
	{"runtime/select.go", "cheaprandn(uint32(norder + 1))", "seededChoice(uint32(norder + 1))"},
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = uint32(seededDraw())"},
	relinked("math/rand/rand.go", "seededDraw"),
	relinked("math/rand/v2/rand.go", "seededDraw"),

	// Maps look at the next number without using it up: caches make some in a program's first history only.
	{"runtime/rand.go", "func rand() uint64 {\n", "func rand() uint64 { return seededPeek() }\n\n//go:nosplit\n//go:linkname unseededRand\nfunc unseededRand() uint64 {\n"},
	// Their hash has fixed keys, and doesn't use the processor's instructions, which differ by machine.
	{mapHashing, "hashkey[i] = uintptr(bootstrapRand())", "hashkey[i] = uintptr(uint64(i+1) * 0x9e3779b97f4a7c15)"},
	{mapHashing, "// Install AES hash algorithms", "return\n//"},
	relinked("os/tempfile.go", "unseededRand"),

	// A context cancels its children from the oldest on, not in an order that their addresses decide.
	{"context/context.go", "children map[canceler]struct{}", "born uint64\nchildren map[canceler]uint64"},
	{"context/context.go", "make(map[canceler]struct{})", "make(map[canceler]uint64)"},
	{"context/context.go", "p.children[child] = struct{}{}", "p.born++\np.children[child] = p.born"},
	{"context/context.go", "for child := range c.children {", "for _, child := range oldestFirst(c.children) {"},

	// A timer draws its rank among those of one instant when a select begins to wait for it. That
	// happens in the seeded order of the cases, not in the order of the channels' addresses.
	{"runtime/select.go", "\t\tif c.timer != nil {\n\t\t\tblockTimerChan(c)\n\t\t}\n", ""},
	{"runtime/select.go", "// wait for someone to wake us up\n", "for _, i := range pollorder { if c := scases[i].c; c.timer != nil { blockTimerChan(c) } }\n"},

	// The real clock changes nothing: not by preemption, a slow system call or a starving mutex.
	atStart("runtime/proc.go", "func retake(now int64) uint32", "if seededUntil(now) { return 0 }"),
	atStart("runtime/sema.go", "func internal_sync_nanotime() int64", "if seeded.on { return 1 }"),

	// Goroutines outside of the history, such as finalizers, don't change the order of those in it.
	atStart("runtime/proc.go", "func runqput(pp *p, gp *g, next bool)", "if seeded.on && gp.bubble == nil { next = false }"),
	{"runtime/proc.go", "if pp.schedtick%61 == 0 &&", "if !seeded.on && pp.schedtick%61 == 0 &&"},
}

// seededRuntime is the file that the runtime gets. Its generator is SplitMix64.
const seededRuntime = `package runtime

import _ "unsafe"

var seeded struct {
	on    bool
	began int64
	state uint64
}

// BeginSeeded waits for the monitor thread, which may be about to preempt, and yields to use that up.
func BeginSeeded(seed uint64) {
	lock(&sched.sysmonlock)
	seeded.on, seeded.began = true, nanotime()
	unlock(&sched.sysmonlock)
	Gosched()
	seeded.state = seed
}

func EndSeeded() { seeded.on = false }

// seededUntil ends after ten minutes, so that a test's time-out can stop a history that spins.
func seededUntil(now int64) bool { return seeded.on && now-seeded.began < 600e9 }

const seededStep = 0x9e3779b97f4a7c15

//go:nosplit
func seededPeek() uint64 {
	x := seeded.state + seededStep
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

//go:linkname seededDraw
func seededDraw() uint64 {
	if !seeded.on || getg().bubble == nil && getg() != getg().m.g0 {
		return unseededRand()
	}
	x := seededPeek()
	seeded.state += seededStep
	return x
}

func seededChoice(n uint32) uint32 { return uint32(uint64(uint32(seededDraw())) * uint64(n) >> 32) }
`

// seededContext is the file that package context gets.
const seededContext = `package context

func oldestFirst(children map[canceler]uint64) (sorted []canceler) {
	for child := range children {
		sorted = append(sorted, child)
		for i := len(sorted) - 1; i > 0 && children[sorted[i-1]] > children[child]; i-- {
			sorted[i-1], sorted[i] = sorted[i], sorted[i-1]
		}
	}
	return sorted
}
`

// seededSwitch replaces unseeded.go.
const seededSwitch = `package replay

import "runtime"

const seeded = true

func begin(seed uint64) { runtime.BeginSeeded(seed) }

func end() { runtime.EndSeeded() }
`

// runtimeSources are the texts of the seeded runtime, by the paths of the files that they replace.
func runtimeSources(goroot string) (map[string]string, error) {
	texts := map[string]string{
		filepath.Join(goroot, "src/runtime/seeded.go"): seededRuntime,
		filepath.Join(goroot, "src/context/seeded.go"): seededContext,
	}
	for _, p := range patches {
		path := filepath.Join(goroot, "src", p.file)
		text, begun := texts[path]
		if !begun {
			b, err := os.ReadFile(path)
			if err != nil {
				return nil, fmt.Errorf("%w: %w", ErrOtherGo, err)
			}
			text = string(b)
		}
		if n := strings.Count(text, p.before); n != 1 {
			return nil, fmt.Errorf("%w: %s has %q %d times", ErrOtherGo, p.file, p.before, n)
		}
		texts[path] = strings.Replace(text, p.before, p.after, 1)
	}
	return texts, nil
}

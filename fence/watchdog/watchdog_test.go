package watchdog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// machine is one with a watchdog, as the kernel's own code for all drivers behaves.
type machine struct {
	says       support
	nowayout   bool
	sysfs      bool // the kernel was built with the watchdogs' attributes
	least      int  // seconds
	every      int  // its timeouts are multiples of this
	refuses    bool // to set a timeout
	mute       bool // it says nothing of itself
	unreadable bool // its timeout
	broken     bool // it can't be fed

	seconds int
	resetAt time.Time // zero: it does not run
	opened  bool
	letter  bool // the last thing written was the magic one
}

func newMachine() *machine {
	return &machine{
		says:  support{identity: "iTCO_wdt", firmware: 4, setTimeout: true, magicClose: true},
		sysfs: true, least: 1, every: 1, seconds: 30,
	}
}

func (m *machine) open(path string) (file, error) {
	switch {
	case path != "/dev/watchdog":
		return nil, fs.ErrNotExist
	case m.opened:
		return nil, syscall.EBUSY
	}
	m.opened = true
	m.start()
	return m, nil
}

func (m *machine) start() {
	m.resetAt, m.letter = time.Now().Add(time.Duration(m.seconds)*time.Second), false
}

func (m *machine) attribute(_, name string) (string, bool) {
	if !m.sysfs {
		return "", false
	}
	switch name {
	case "state":
		return map[bool]string{true: "active", false: "inactive"}[m.runs()], true
	case "nowayout":
		return map[bool]string{true: "1", false: "0"}[m.nowayout], true
	case "min_timeout":
		if m.least == 0 {
			return "", false
		}
		return strconv.Itoa(m.least), true
	}
	return "", false
}

func (m *machine) support() (support, error) {
	if m.mute {
		return support{}, syscall.ENOTTY
	}
	return m.says, nil
}

func (m *machine) setTimeout(s int) error {
	if m.refuses {
		return syscall.EINVAL
	}
	m.seconds = max(s, m.least)
	m.seconds = (m.seconds + m.every - 1) / m.every * m.every
	m.start()
	return nil
}

func (m *machine) timeout() (int, error) {
	if m.unreadable {
		return 0, syscall.EOPNOTSUPP
	}
	return m.seconds, nil
}

func (m *machine) feed() error {
	if m.broken {
		return syscall.EIO
	}
	m.start()
	return nil
}

func (m *machine) Write(b []byte) (int, error) {
	m.start()
	m.letter = strings.Contains(string(b), "V")
	return len(b), nil
}

func (m *machine) Close() error {
	m.opened = false
	if !m.nowayout && (m.letter || !m.says.magicClose) {
		m.resetAt = time.Time{}
	}
	return nil
}

// isReset reports whether it has reset the machine.
func (m *machine) isReset() bool { return !m.resetAt.IsZero() && !time.Now().Before(m.resetAt) }

func (m *machine) runs() bool { return !m.resetAt.IsZero() }

func watch(m *machine) *Watchdog {
	return &Watchdog{path: "/dev/watchdog", timeout: time.Second, driver: m}
}

func TestALifeOfAWatchdog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine()
		w := watch(m)
		info, err := w.Open()
		if err != nil {
			t.Fatal(err)
		}
		want := Info{Identity: "iTCO_wdt", Firmware: 4, Timeout: time.Second, Hard: true, Stops: true}
		if d := cmp.Diff(want, info); d != "" {
			t.Errorf("what it says of itself:\n%s", d)
		}
		for range 5 {
			time.Sleep(900 * time.Millisecond)
			if m.isReset() {
				t.Fatal("reset although it was fed")
			}
			if err := w.Feed(); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.Close(); err != nil || m.runs() {
			t.Errorf("stopped: %v, it still runs: %v", err, m.runs())
		}
		if err := w.Close(); err != nil {
			t.Errorf("stopped twice: %v", err)
		}
		if err := w.Feed(); err == nil {
			t.Error("fed while it is closed")
		}
		if _, err := w.Open(); err != nil {
			t.Errorf("armed again: %v", err)
		}
		if _, err := w.Open(); err == nil {
			t.Error("armed twice")
		}
		time.Sleep(time.Second)
		if !m.isReset() {
			t.Error("nobody fed it, and nothing happened")
		}
	})
}

func TestWhatProvesNothing(t *testing.T) {
	for _, row := range []struct {
		name        string
		alter       func(m *machine)
		hard, stops bool
	}{
		{"hardware", func(m *machine) {}, true, true},
		{"the kernel's timer", func(m *machine) { m.says.identity = softdog }, false, true},
		{"the kernel's timer that can't be stopped", func(m *machine) { m.says.identity, m.nowayout = softdog, true }, false, false},
		{"it stops with the process", func(m *machine) { m.says.magicClose = false }, false, true},
		{"it never stops", func(m *machine) { m.nowayout = true }, true, false},
		{"it never stops, without a magic letter", func(m *machine) { m.says.magicClose, m.nowayout = false, true }, true, false},
		{"a kernel that tells nothing of it", func(m *machine) { m.sysfs = false }, true, true},
		{"a timeout that can't be set, and fits", func(m *machine) { m.says.setTimeout, m.seconds = false, 1 }, true, true},
	} {
		t.Run(row.name, func(t *testing.T) {
			m := newMachine()
			row.alter(m)
			info, err := watch(m).Open()
			if err != nil || info.Hard != row.hard || info.Stops != row.stops {
				t.Errorf("%+v, %v; want hard %v, stops %v", info, err, row.hard, row.stops)
			}
		})
	}
}

func TestWhatIsNotArmed(t *testing.T) {
	for _, row := range []struct {
		name  string
		alter func(m *machine)
		want  string
	}{
		{"a driver that rounds up", func(m *machine) { m.every = 4 }, "after 4s, and not after 1s as asked: write a longer watchdog.timeout"},
		{"a driver with a longer shortest time", func(m *machine) { m.least = 2 }, "after 2s, and not after 1s"},
		{"a timeout that can't be set", func(m *machine) { m.says.setTimeout = false }, "after 30s, and not after 1s"},
		{"a timeout that is refused", func(m *machine) { m.refuses = true }, "does not take a timeout of 1s: invalid argument"},
		{"a timeout that can't be read", func(m *machine) { m.unreadable = true }, "does not report its timeout"},
		{"no timeout at all", func(m *machine) { m.says.setTimeout, m.seconds = false, 0 }, "after 0s, and not after 1s"},
		{"an alarm", func(m *machine) { m.says.alarmOnly = true }, "resets nothing"},
		{"no watchdog", func(m *machine) { m.mute = true }, "not a watchdog"},
		{"one that can't be fed", func(m *machine) { m.broken = true }, "feed iTCO_wdt: input/output error"},
		{"another program's", func(m *machine) { m.opened = true }, "another program has it"},
	} {
		t.Run(row.name, func(t *testing.T) {
			m := newMachine()
			row.alter(m)
			w := watch(m)
			_, err := w.Open()
			if err == nil || !strings.Contains(err.Error(), row.want) || !strings.Contains(err.Error(), "watchdog /dev/watchdog: ") {
				t.Errorf("%v; want %q", err, row.want)
			}
			if m.runs() || w.file != nil {
				t.Error("it was left running")
			}
		})
	}
}

// A device that can't be stopped stays armed once it is opened, so every check must come before
// that.
func TestADeviceThatCannotBeStoppedIsInspectedFirst(t *testing.T) {
	for name, alter := range map[string]func(m *machine){
		"its shortest time is too long": func(m *machine) { m.least = 2 },
		"its shortest time is unknown":  func(m *machine) { m.least = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine()
			m.nowayout = true
			alter(m)
			if _, err := watch(m).Open(); err == nil || !strings.Contains(err.Error(), "nowayout=0") || m.opened || m.runs() {
				t.Errorf("%v; opened: %v", err, m.opened)
			}
		})
	}
}

func TestADeviceIsInspectedWithoutArmingIt(t *testing.T) {
	path := filepath.Join(t.TempDir(), "watchdog")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		name  string
		path  string
		alter func(m *machine)
		want  string
	}{
		{"one that is free", path, func(*machine) {}, ""},
		{"another program's", path, func(m *machine) { m.start() }, "another program has it"},
		{"one that can't be stopped and is too slow", path, func(m *machine) { m.nowayout, m.least = true, 2 }, "nowayout=0"},
		{"none", path + "7", func(*machine) {}, "no driver is loaded"},
	} {
		t.Run(row.name, func(t *testing.T) {
			m := newMachine()
			row.alter(m)
			err := (&Watchdog{path: row.path, timeout: time.Second, driver: m}).Inspect()
			if (err == nil) != (row.want == "") || err != nil && !strings.Contains(err.Error(), row.want) || m.opened {
				t.Errorf("%v, want %q; opened: %v", err, row.want, m.opened)
			}
		})
	}
}

func TestNoDevice(t *testing.T) {
	w := &Watchdog{path: "/dev/watchdog7", timeout: time.Second, driver: newMachine()}
	if _, err := w.Open(); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "no driver is loaded") {
		t.Errorf("%v", err)
	}
}

// The system calls, as far as a machine without a watchdog goes.
func TestTheSystemRefusesWhatIsNoWatchdog(t *testing.T) {
	if _, err := New("/dev/null", time.Second).Open(); !errors.Is(err, syscall.ENOTTY) || !strings.Contains(err.Error(), "not a watchdog") {
		t.Errorf("/dev/null: %v", err)
	}
	if _, err := New("/dev/no-such-watchdog", time.Second).Open(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no device: %v", err)
	}
}

// Package watchdog arms, feeds and stops a hardware watchdog by the kernel's interface (/dev/watchdog):
// a device that resets the machine unless it is fed.
//
// It owns the device's file and what there is to know of it before anybody may count on it: how long it
// really takes, whether it is more than a timer of the kernel, and whether it can be stopped again. It
// decides nothing: when to do what is package claim's rule.
package watchdog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// Watchdog is one device. It is closed at first. Its methods are called one at a time.
type Watchdog struct {
	path    string
	timeout time.Duration
	driver  driver
	file    file // nil while it is closed
}

// Info is what an armed device said of itself.
type Info struct {
	Identity string        // what the driver calls itself
	Firmware uint32        // as the driver numbers it
	Timeout  time.Duration // read back, at most what was asked for
	// Hard says that neither the end of this process nor that of the kernel stops it.
	Hard bool
	// Stops says that it can be stopped. NoWayOut is the kernel's word for one that can't.
	Stops bool
	// ResetLast says that the machine's last reset was its doing.
	ResetLast bool
}

// softdog is what the kernel's own timer calls itself.
const softdog = "Software Watchdog"

// driver opens devices and looks at what the kernel tells of them without opening them, which would
// arm them.
type driver interface {
	open(path string) (file, error)
	// attribute is a file of the device's in sysfs; false when there is none.
	attribute(path, name string) (string, bool)
}

// file is an open device. To open it armed it.
type file interface {
	support() (support, error)
	setTimeout(seconds int) error
	timeout() (seconds int, err error)
	feed() error
	Write(b []byte) (int, error)
	Close() error
}

// support is what a driver can do.
type support struct {
	identity   string
	firmware   uint32
	setTimeout bool
	magicClose bool // closed without the magic letter, it runs on
	alarmOnly  bool // it resets nothing
	resetLast  bool
}

// New is a device that is to reset the machine after timeout: whole seconds, for the kernel counts
// in those.
func New(path string, timeout time.Duration) *Watchdog {
	return &Watchdog{path: path, timeout: timeout, driver: system{}}
}

// Inspect says what would keep the device from being armed. It finds only what shows without
// opening the device, because opening arms it.
func (w *Watchdog) Inspect() error {
	if _, err := os.Stat(w.path); err != nil {
		return opening(w.path, err)
	}
	if state, _ := w.driver.attribute(w.path, "state"); state == "active" {
		return opening(w.path, syscall.EBUSY)
	}
	_, err := w.canOpen()
	return err
}

// Open arms the device and reads back what it does. When it isn't what is needed it is stopped again.
func (w *Watchdog) Open() (Info, error) {
	if w.file != nil {
		return Info{}, fmt.Errorf("watchdog %s: is open already", w.path)
	}
	nowayout, err := w.canOpen()
	if err != nil {
		return Info{}, err
	}
	f, err := w.driver.open(w.path)
	if err != nil {
		return Info{}, opening(w.path, err)
	}
	info, err := w.prepare(f, nowayout)
	if err == nil {
		w.file = f
		return info, nil
	}
	err = fmt.Errorf("watchdog %s: %w", w.path, err)
	if stopping := stop(f); stopping != nil {
		err = fmt.Errorf("%w; the watchdog could not be stopped, and may reset this machine: %w", err, stopping)
	}
	return Info{}, err
}

// canOpen looks before the device is opened: one that can't be stopped must be known to be usable, or
// this machine would be reset again and again.
func (w *Watchdog) canOpen() (nowayout bool, err error) {
	if no, _ := w.driver.attribute(w.path, "nowayout"); no != "1" {
		return false, nil
	}
	least, known := w.driver.attribute(w.path, "min_timeout")
	var seconds int
	if _, err := fmt.Sscan(least, &seconds); !known || err != nil || time.Duration(seconds)*time.Second > w.timeout {
		return true, problem.Problem{
			Code: problem.WatchdogUnstoppable,
			What: fmt.Sprintf("watchdog %s: its driver can't stop it again (nowayout), and does not report that it supports a timeout of %v (min_timeout %q): it is not armed",
				w.path, w.timeout, least),
			Remedy: "load the driver with nowayout=0",
		}
	}
	return true, nil
}

// opening says what to do about a device that can't be opened.
func opening(path string, err error) error {
	switch {
	case errors.Is(err, syscall.EBUSY):
		return problem.Remedied(fmt.Errorf("watchdog %s: another program has it (%w)", path, err), problem.WatchdogBroken,
			"give systemd's RuntimeWatchdogSec or the watchdog daemon another device")
	case errors.Is(err, fs.ErrNotExist):
		return problem.Remedied(fmt.Errorf("watchdog %s: no driver is loaded for it (%w)", path, err), problem.WatchdogBroken, "load one; wdctl lists the devices there are")
	}
	return fmt.Errorf("watchdog %s: %w", path, err)
}

// prepare sets the timeout and reads back everything.
func (w *Watchdog) prepare(f file, nowayout bool) (Info, error) {
	s, err := f.support()
	if err != nil {
		return Info{}, fmt.Errorf("not a watchdog, or the driver does not identify itself: %w", err)
	}
	if s.alarmOnly {
		return Info{}, fmt.Errorf("%s raises an alarm and resets nothing", s.identity)
	}
	if s.setTimeout {
		if err := f.setTimeout(int(w.timeout / time.Second)); err != nil {
			return Info{}, fmt.Errorf("%s does not take a timeout of %v: %w", s.identity, w.timeout, err)
		}
	}
	seconds, err := f.timeout()
	took := time.Duration(seconds) * time.Second
	switch {
	case err != nil:
		return Info{}, fmt.Errorf("%s does not report its timeout: %w", s.identity, err)
	case took <= 0 || took > w.timeout:
		return Info{}, fmt.Errorf("%s resets the machine after %v, and not after %v as asked: write a longer watchdog.timeout, and a ttl of at least twice that", s.identity, took, w.timeout)
	}
	if err := f.feed(); err != nil {
		return Info{}, fmt.Errorf("feed %s: %w", s.identity, err)
	}
	return Info{
		Identity: s.identity, Firmware: s.firmware, Timeout: took, ResetLast: s.resetLast,
		Hard: s.identity != softdog && (s.magicClose || nowayout), Stops: !nowayout,
	}, nil
}

// Feed begins its time anew.
func (w *Watchdog) Feed() error {
	if w.file == nil {
		return fmt.Errorf("watchdog %s: is not open", w.path)
	}
	if err := w.file.feed(); err != nil {
		return fmt.Errorf("feed watchdog %s: %w", w.path, err)
	}
	return nil
}

// Close stops the device. When that fails it stays open, and can be fed.
func (w *Watchdog) Close() error {
	if w.file == nil {
		return nil
	}
	if _, err := w.file.Write(magic); err != nil {
		return fmt.Errorf("stop watchdog %s: %w", w.path, err)
	}
	f := w.file
	w.file = nil
	if err := f.Close(); err != nil {
		return fmt.Errorf("stop watchdog %s: %w", w.path, err)
	}
	return nil
}

// magic, written right before the file is closed, tells the driver that this is meant.
var magic = []byte("V")

func stop(f file) error {
	_, err := f.Write(magic)
	return errors.Join(err, f.Close())
}

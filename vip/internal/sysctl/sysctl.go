package sysctl

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/host/thread"
)

// Settings changes the settings of one network namespace, whichever thread calls it. It is not safe
// for concurrent use.
type Settings struct {
	namespace *os.File
	original  map[setting]string // the values that Restore writes back
}

// setting names an IPv4 setting of one interface.
type setting struct{ link, name string }

// parentMinimum has the lowest values for the parent of a virtual MAC. They keep the parent from
// naming other links' addresses in ARP replies and requests. Otherwise neighbours would learn the
// parent's MAC for those addresses.
var parentMinimum = map[string]string{"arp_ignore": "1", "arp_announce": "2"}

const (
	ownNamespace = "/proc/thread-self/ns/net"
	settingsDir  = "/proc/sys/net"
)

// Open returns the settings of the calling thread's network namespace.
func Open() (*Settings, error) {
	f, err := os.Open(ownNamespace)
	if err != nil {
		return nil, fmt.Errorf("network namespace: %w", err)
	}
	return &Settings{namespace: f, original: map[setting]string{}}, nil
}

// Close releases the namespace. It restores nothing.
func (s *Settings) Close() error { return s.namespace.Close() }

func (s setting) file() string { return filepath.Join(settingsDir, "ipv4/conf", s.link, s.name) }

// SaveOriginals remembers the values of a parent that ConfigureVirtualMAC will raise.
func (s *Settings) SaveOriginals(parent string) error {
	return s.inside(func() error {
		for name, value := range parentMinimum {
			key := setting{parent, name}
			read, err := os.ReadFile(key.file())
			if err != nil {
				return err
			}
			found := strings.TrimSpace(string(read))
			if _, saved := s.original[key]; !saved && found < value {
				s.original[key] = found
			}
		}
		return nil
	})
}

// Originals returns the saved values of a parent, each as " name=value". A killed daemon restores
// nothing, and without this text the next one would take the raised values for the original ones.
func (s *Settings) Originals(parent string) string {
	text := ""
	for _, name := range slices.Sorted(maps.Keys(parentMinimum)) {
		if value, saved := s.original[setting{parent, name}]; saved {
			text += " " + name + "=" + value
		}
	}
	return text
}

// AdoptOriginals remembers the values that Originals returned in an earlier process.
func (s *Settings) AdoptOriginals(parent, text string) {
	for _, word := range strings.Fields(text) {
		name, value, _ := strings.Cut(word, "=")
		if _, saved := s.original[setting{parent, name}]; !saved && parentMinimum[name] != "" {
			s.original[setting{parent, name}] = value
		}
	}
}

// ConfigureVirtualMAC writes the settings that a virtual MAC's link and its parent need.
func (s *Settings) ConfigureVirtualMAC(link, parent string) error {
	return s.inside(func() error {
		var errs []error
		for name, value := range parentMinimum {
			errs = append(errs, set("ipv4", parent, name, value, true))
		}
		return errors.Join(append(errs,
			set("ipv4", link, "arp_ignore", "1", false),
			// The reverse path filter must be loose, because replies leave by the parent. 0 would
			// not do: the kernel uses the higher of this value and that of "all".
			set("ipv4", link, "rp_filter", "2", false),
			set("ipv4", link, "promote_secondaries", "1", false),
			// The link must send nothing by itself. So it gets no link-local address, and no
			// address from router advertisements.
			set("ipv6", link, "addr_gen_mode", "1", false), set("ipv6", link, "accept_ra", "0", false), set("ipv6", link, "autoconf", "0", false),
		)...)
	})
}

// PromoteSecondaries makes the kernel keep the other addresses of a network when the primary one is
// deleted. It lasts until Restore.
func (s *Settings) PromoteSecondaries(link string) error {
	const name = "promote_secondaries"
	return s.inside(func() error {
		key := setting{link, name}
		read, err := os.ReadFile(key.file())
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the link has just gone
		}
		found := strings.TrimSpace(string(read))
		if _, saved := s.original[key]; err == nil && !saved && found == "0" {
			s.original[key] = found
		}
		return errors.Join(err, set("ipv4", link, name, "1", true))
	})
}

// Restore writes the original values back, except on the interfaces in keep. A missing interface is
// no error.
func (s *Settings) Restore(keep map[string]bool) error {
	return s.inside(func() error {
		var errs []error
		for key, value := range s.original {
			if keep[key.link] {
				continue
			}
			if err := os.WriteFile(key.file(), []byte(value), 0o644); err != nil && !errors.Is(err, fs.ErrNotExist) {
				errs = append(errs, err)
			}
			delete(s.original, key)
		}
		return errors.Join(errs...)
	})
}

// set writes one setting unless it already has the value. With raise, a higher value stays too.
func set(family, link, name, value string, raise bool) error {
	file := filepath.Join(settingsDir, family, "conf", link, name)
	read, err := os.ReadFile(file)
	switch found := strings.TrimSpace(string(read)); {
	case errors.Is(err, fs.ErrNotExist) && family == "ipv6":
		return nil // the kernel has no IPv6
	case err != nil:
		return err
	case found == value, raise && found > value: // both have one digit, so they compare as text
		return nil
	}
	if err := os.WriteFile(file, []byte(value), 0o644); err != nil {
		return fmt.Errorf("%w; set it yourself: sysctl -w net.%s.conf.%s.%s=%s", err, family, link, name, value)
	}
	return nil
}

// inside runs f on a thread in the namespace, because /proc/sys/net shows the reader's namespace.
func (s *Settings) inside(f func() error) error {
	if s.here() {
		return f()
	}
	var err error
	thread.Run(func() {
		if err = unix.Setns(int(s.namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			err = fmt.Errorf("network namespace: %w", err)
			return
		}
		err = f()
	})
	return err
}

// here reports whether the calling thread is in the namespace. In a daemon every thread is.
func (s *Settings) here() bool {
	var this, ours unix.Stat_t
	return unix.Stat(ownNamespace, &this) == nil && unix.Fstat(int(s.namespace.Fd()), &ours) == nil && this.Ino == ours.Ino && this.Dev == ours.Dev
}

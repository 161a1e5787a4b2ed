package identity

import (
	"context"
	"log/slog"
	"os"
	"regexp"
	"testing"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/rundir"
)

func TestAnIncarnationNamesItsNetworkNamespace(t *testing.T) {
	b, err := Home{State: t.TempDir()}.Identity("db1", "boot-1")
	if err != nil {
		t.Fatal(err)
	}
	cookie, err := netCookie()
	if err != nil {
		t.Fatal(err)
	}
	if b.Space() != cookie {
		t.Errorf("the space of %v is %q, and the kernel's cookie %q", b, b.Space(), cookie)
	}
	if !regexp.MustCompile(`^[0-9a-f]{32}(\.[0-9]+\.[0-9a-f]{16})?$`).MatchString(b.Incarnation) {
		t.Errorf("incarnation %q", b.Incarnation)
	}
}

// A state directory is used at one place, and then at another: the same daemon's again, or by a
// copy beside one that may run on.
func TestACopyIsAnotherIncarnation(t *testing.T) {
	here := origin{Boot: "boot-1", Kernel: "k1", Namespace: 100, Directory: 7, Device: 3, cookie: "4711"}
	for _, row := range []struct {
		name  string
		moves func(*origin)
		same  bool
		keeps bool // the directory's id, so that it can answer for the former one
	}{
		{"a restart", func(*origin) {}, true, true},
		{"another boot of the machine", func(o *origin) { o.Boot, o.Kernel = "boot-2", "k2" }, true, true},
		{"another boot, and another network namespace", func(o *origin) { o.Boot, o.Kernel, o.cookie = "boot-2", "k2", "4712" }, false, false},
		{"a container that was made anew", func(o *origin) { o.Namespace, o.cookie = 101, "4712" }, false, true},
		{"the same, where the kernel has no cookies", func(o *origin) { o.Namespace = 101 }, false, true},
		{"a namespace that has the number of one that is gone", func(o *origin) { o.cookie = "4712" }, false, true},
		{"a directory that was mounted again", func(o *origin) { o.Device = 4 }, true, true},
		{"a copy in a container of its own, on a disk of its own", func(o *origin) { o.Device, o.Namespace, o.cookie = 4, 101, "4712" }, false, false},
		{"a copy in a container of its own", func(o *origin) { o.Directory, o.Namespace, o.cookie = 8, 101, "4712" }, false, false},
		{"a copy of the directory", func(o *origin) { o.Directory = 8 }, false, false},
		{"another machine that was given the same boot id", func(o *origin) { o.Kernel = "k2" }, false, false},
	} {
		h, b := Home{State: t.TempDir()}, arbiter.Boot{Node: "db1"}
		was, err := h.incarnation(b, here)
		if err != nil {
			t.Fatal(err)
		}
		there := here
		row.moves(&there)
		is, err := h.incarnation(b, there)
		if err != nil || (is == was) != row.same || is[:32] == was[:32] != row.same {
			t.Errorf("%s: %s becomes %s, %v", row.name, was, is, err)
		}
		if keeps := (arbiter.Boot{Incarnation: is}).Directory() == (arbiter.Boot{Incarnation: was}).Directory(); keeps != row.keeps {
			t.Errorf("%s: %s becomes %s, with the directory's id: %v", row.name, was, is, keeps)
		}
		if again, err := h.incarnation(b, there); err != nil || again != is {
			t.Errorf("%s: %s isn't kept, but becomes %s, %v", row.name, is, again, err)
		}
	}
}

// The first releases wrote nothing but the incarnation. It stays while their groups may be kept,
// and names no namespace.
func TestAnOlderReleasesIncarnationStaysForItsBoot(t *testing.T) {
	const old = "0123456789abcdef0123456789abcdef"
	begin := func() (Home, arbiter.Boot) {
		h := Home{State: t.TempDir(), Run: t.TempDir()}
		if err := os.WriteFile(h.file(), []byte(`{"incarnation":"`+old+`"}`), 0o600); err != nil {
			t.Fatal(err)
		}
		return h, arbiter.Boot{Node: "db1", Kernel: "boot-1", Incarnation: old}
	}
	identity := func(h Home, kernel string) arbiter.Boot {
		b, err := h.Identity("db1", kernel)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	h, was := begin()
	files := rundir.NewWriter(h.Run, slog.Default())
	files.PutGroup(rundir.Group{Group: "mysql", Boot: was})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	files.Run(ended)
	for range 2 {
		if is := identity(h, "boot-1"); is != was {
			t.Errorf("%v becomes %v in the middle of its boot", was, is)
		}
	}
	if is := identity(h, "boot-2"); is.Incarnation == old {
		t.Errorf("%v is still of no network namespace after the next boot", is)
	}
	if h, was = begin(); identity(h, "boot-1") == was {
		t.Errorf("%v is taken over where no daemon of it ever ran", was)
	}
}

func TestWhoFindsItsCopyBeginsAsAnother(t *testing.T) {
	h := Home{State: t.TempDir()}
	was, err := h.Identity("db1", "boot-1")
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := h.Disown(); err != nil {
			t.Error(err)
		}
	}
	if is, err := h.Identity("db1", "boot-1"); err != nil || is == was {
		t.Errorf("%v becomes %v, %v", was, is, err)
	}
}

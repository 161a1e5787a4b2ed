// Package identity names the boot that a daemon acts as: the kernel's boot id, and an incarnation
// that the state directory keeps. It detects a state directory that was copied or moved, and keeps
// the releases that one boot leaves to the next. It takes no locks, and does not ask the ledger.
package identity

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/internal/host/durable"
	"github.com/solevip/solevip/internal/host/room"
)

// Home is a daemon's directories.
type Home struct {
	State string // survives a reboot
	Run   string // does not survive one; "" if there is none
}

// Identity returns the node's boot. A state directory gets a new incarnation if it was copied, or
// is now used in another network namespace. The daemon that used it before may still run, and no
// other may act in its name.
func (h Home) Identity(node, kernel string) (arbiter.Boot, error) {
	now, err := h.origin()
	if err != nil {
		return arbiter.Boot{}, err
	}
	if kernel == "" && now.Kernel == "" {
		return arbiter.Boot{}, errors.New("boot id of the kernel: /proc/sys/kernel/random/boot_id can't be read")
	}
	now.Boot = kernel
	if kernel == "" {
		now.Boot = now.Kernel
	}
	b := arbiter.Boot{Node: node, Kernel: now.Boot}
	if b.Incarnation, err = h.incarnation(b, now); err != nil {
		return arbiter.Boot{}, fmt.Errorf("incarnation of the state directory: %w", err)
	}
	return b, nil
}

// Disown makes the next daemon of this state directory a new incarnation.
func (h Home) Disown() error {
	err := os.Remove(h.file())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (h Home) file() string { return filepath.Join(h.State, "incarnation.json") }

// origin is where an incarnation was used last. The network namespaces of one kernel have different
// inodes, and so have a directory and its copy in one file system. Neither number means anything
// after a reboot.
//
// The hardware's ids are left out: a copy on another node has another boot id anyway. A device may
// get another number when it is mounted again, so a new device number does not prove a copy.
type origin struct {
	Boot      string `json:"boot"`      // as the ledger knows it
	Kernel    string `json:"kernel"`    // as the kernel does
	Namespace uint64 `json:"namespace"` // its inode
	Directory uint64 `json:"directory"` // the state directory's inode
	Device    uint64 `json:"device"`    // of the state directory
	cookie    string // of the namespace, which is in the incarnation itself
}

// stored is the content of incarnation.json. Early releases write no origin, and ignore it.
type stored struct {
	Incarnation string  `json:"incarnation"`
	Used        *origin `json:"used,omitempty"`
}

// stillValid reports whether no other daemon can be using the incarnation.
func (k stored) stillValid(b arbiter.Boot, now origin, h Home) bool {
	space := arbiter.Boot{Incarnation: k.Incarnation}.Space()
	switch {
	case space != "" && space != now.cookie:
		return false
	case k.Used == nil: // an older release began this boot, and its groups may still be up
		b.Incarnation = k.Incarnation
		return h.Run == "" || h.ranAs(b)
	case k.Used.Boot != now.Boot: // a new boot's incarnation must name its namespace
		return space == now.cookie
	}
	used := *k.Used
	used.cookie, used.Device = now.cookie, now.Device
	return used == now
}

// directoryID identifies the state directory. It stays when a container is recreated, and uses the
// same directory in another network namespace. Equal device and inode mean the same directory, or
// else that the former file system is no longer mounted.
func (k stored) directoryID(now origin) string {
	id := arbiter.Boot{Incarnation: k.Incarnation}.Directory()
	if u := k.Used; id != "" && u != nil && u.Boot == now.Boot && u.Kernel == now.Kernel && u.Directory == now.Directory && u.Device == now.Device {
		return id
	}
	return randomHex(8)
}

// randomHex returns random bytes as hex digits.
func randomHex(bytes int) string {
	b := make([]byte, bytes)
	_, _ = rand.Read(b) // which never fails
	return hex.EncodeToString(b)
}

// ranAs reports whether a daemon of this boot left a group file. The run directory does not survive
// a reboot.
func (h Home) ranAs(b arbiter.Boot) bool {
	return slices.ContainsFunc(rundir.Groups(h.Run), func(f rundir.Group) bool { return f.Boot == b })
}

// incarnation reads the incarnation, or creates one. A new one is synced to the disk before it is
// used.
func (h Home) incarnation(b arbiter.Boot, now origin) (string, error) {
	var k stored
	text, err := os.ReadFile(h.file())
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return "", err
	default:
		if err := json.Unmarshal(text, &k); err != nil || k.Incarnation == "" {
			return "", fmt.Errorf("%s is damaged (%v): delete it, and this node starts as a new incarnation", h.file(), err)
		}
	}
	old := k.Incarnation != "" && k.stillValid(b, now, h)
	if old && k.Used != nil && k.Used.Boot == now.Boot && k.Used.Device == now.Device {
		return k.Incarnation, nil
	}
	if !old {
		id := k.directoryID(now)
		k.Incarnation = randomHex(16)
		if now.cookie != "" {
			k.Incarnation += "." + now.cookie + "." + id
		}
	}
	k.Used = &now
	next, err := json.Marshal(k)
	if err != nil {
		return "", err
	}
	if err = durable.WriteFile(h.file(), append(next, '\n')); room.Lacking(err) && len(text) > 0 {
		err = overwrite(h.file(), fmt.Appendf(nil, "%-*s\n", len(text)-1, next))
	}
	if err != nil && !old {
		return "", err
	}
	return k.Incarnation, nil
}

// overwrite replaces a file's content in its block, for which a full disk has room. The text is padded
// to the former length. It fits in one sector, which a disk writes whole or not at all.
func overwrite(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Sync(), f.Close())
}

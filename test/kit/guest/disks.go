package guest

import (
	"fmt"
	"os"
	"path/filepath"
)

// SystemDisk finds the disk with Debian 12, systemd, an NFS server and Redis, or says what to do.
func SystemDisk() (string, error) { return findDisk("system.ext4", "test/setup-machines.sh") }

// AppArmorDisk is like [SystemDisk], with AppArmor and the MySQL package of Debian unstable.
func AppArmorDisk() (string, error) {
	return findDisk("apparmor.ext4", "test/setup-machines.sh --apparmor")
}

func findDisk(name, setup string) (string, error) {
	path := filepath.Join(cacheDir(), name)
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("no disk with systemd (%w): run `%s`", err, setup)
	}
	return filepath.Abs(path)
}

// ownDisk is the file of the guest's first disk, or "". Its name tells init.sh what is on it.
func (m Machine) ownDisk() string {
	switch {
	case m.System != "":
		return m.path("system")
	case m.Disk:
		return m.path("disk")
	}
	return ""
}

// makeOwnDisk keeps the disk of an earlier boot.
func (m Machine) makeOwnDisk() error {
	disk := m.ownDisk()
	_, err := os.Stat(disk)
	switch {
	case disk == "" || err == nil:
		return nil
	case m.System != "":
		_, err = output("cp", "--sparse=always", m.System, disk)
	default:
		_, err = output("mkfs.ext4", "-q", disk, "64M")
	}
	return err
}

// DiscardDisk gives a guest that is off a new disk of its own at its next boot.
func (m Machine) DiscardDisk() error { return os.RemoveAll(m.ownDisk()) }

// diskOptions attach the disks. Writes go to the host's page cache, where all guests see them. So a
// power cut loses exactly what the guest's kernel had not written yet.
func (m Machine) diskOptions() (options []string) {
	for _, file := range append([]string{m.ownDisk()}, m.SAN...) {
		if file != "" {
			name := filepath.Base(file)
			options = append(options, "-drive", "if=none,format=raw,cache=unsafe,file.locking=off,id="+name+",file="+file,
				"-device", "virtio-blk-pci,drive="+name+",serial="+name)
		}
	}
	return options
}

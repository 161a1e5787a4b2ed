package guest

import (
	"debug/elf"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

//go:embed init.sh
var initScript []byte

//go:embed jobs.sh
var jobsScript []byte

// Image is what guests boot from. Its paths are absolute, because a BMC starts a guest without
// any environment.
type Image struct {
	Emulator  string `json:"emulator"`
	Kernel    string `json:"kernel"`
	Modules   string `json:"modules"` // the directory from which the kernel loads modules on demand
	Initramfs string `json:"initramfs"`
}

// BuildImage writes an initramfs into dir. It has busybox, ip, and the given programs of this
// system, by name or path, with their libraries. In the guest they are in /bin.
func BuildImage(dir string, k Kernel, programs ...string) (Image, error) {
	image := Image{Kernel: k.file(), Modules: k.modulesDir(), Initramfs: filepath.Join(dir, "initramfs")}
	err := k.Available()
	if err != nil {
		return image, err
	}
	if image.Emulator, err = findProgram(qemu); err != nil {
		return image, err
	}
	root, err := os.MkdirTemp(dir, "root")
	if err != nil {
		return image, err
	}
	defer os.RemoveAll(root)
	if err := tree(root).fill(k, programs); err != nil {
		return image, fmt.Errorf("initramfs: %w", err)
	}
	const pack = `cd "$1" && chmod 755 . && find . | cpio --create --dereference --format newc --quiet >"$2"`
	_, err = output("sh", "-c", pack, "sh", root, image.Initramfs)
	return image, err
}

// tree is a directory of links to the files that go into an initramfs.
type tree string

func (t tree) fill(k Kernel, programs []string) error {
	// The shell is this system's, because busybox's prefers its own ip and tc to the real ones.
	for _, name := range append([]string{"busybox", "sh", "modprobe", "ip"}, programs...) {
		if err := t.addProgram(name); err != nil {
			return err
		}
	}
	// These modules are needed to mount the directory with all others.
	files, err := k.moduleFiles("virtio_pci", "9pnet_virtio", "9p")
	if err != nil {
		return err
	}
	for i, file := range files {
		if err := t.add(file, fmt.Sprintf("early/%02d-%s", i, filepath.Base(file))); err != nil {
			return err
		}
	}
	return errors.Join(os.WriteFile(filepath.Join(string(t), "init"), initScript, 0o755),
		os.WriteFile(filepath.Join(string(t), "jobs"), jobsScript, 0o755))
}

var libraryPath = regexp.MustCompile(`(/\S+) \(0x`)

func (t tree) addProgram(name string) error {
	path, err := findProgram(name)
	if err != nil {
		return err
	}
	if err := t.add(path, "bin/"+filepath.Base(name)); err != nil || !linkedDynamically(path) {
		return err
	}
	listing, err := output("ldd", path)
	if err != nil {
		return err
	}
	if strings.Contains(listing, "not found") {
		return fmt.Errorf("%s lacks a library:\n%s", path, listing)
	}
	for _, match := range libraryPath.FindAllStringSubmatch(listing, -1) {
		if err := t.add(match[1], match[1]); err != nil {
			return err
		}
	}
	return nil
}

func linkedDynamically(path string) bool {
	f, err := elf.Open(path)
	if err != nil {
		return false // a script
	}
	defer f.Close()
	return f.Section(".interp") != nil
}

func (t tree) add(source, target string) error {
	target = filepath.Join(string(t), target)
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	if err := os.Symlink(source, target); !os.IsExist(err) {
		return err
	}
	return nil // programs share libraries
}

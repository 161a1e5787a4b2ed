package guest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/test/kit/rights"
)

// Kernel names the Debian release whose kernel a guest boots.
type Kernel string

// The kernels that the tests use.
const (
	Debian12 Kernel = "bookworm" // Linux 6.1
	Debian13 Kernel = "trixie"   // Linux 6.12
)

const qemu = "qemu-system-x86_64"

// Available returns nil if guests can boot this kernel here, and otherwise says what to do.
func (k Kernel) Available() error {
	if err := rights.NetNamespaces(); err != nil {
		return err
	}
	_, err := os.Stat(k.file())
	for _, name := range []string{qemu, "busybox", "cpio", "modprobe", "mkfs.ext4"} {
		if err == nil {
			_, err = findProgram(name)
		}
	}
	if err != nil {
		return fmt.Errorf("virtual machines are not set up (%w): run `test/setup-machines.sh %s`", err, k)
	}
	return nil
}

// cacheDir is the folder that test/setup-machines.sh fills.
func cacheDir() string {
	if dir := os.Getenv("SOLEVIP_MACHINES"); dir != "" {
		return dir
	}
	dir, _ := os.UserCacheDir() // without one, Available reports the missing kernel
	return filepath.Join(dir, "solevip", "machines")
}

func (k Kernel) dir() string        { return filepath.Join(cacheDir(), string(k)) }
func (k Kernel) file() string       { return filepath.Join(k.dir(), "vmlinux") }
func (k Kernel) modulesDir() string { return filepath.Join(k.dir(), "lib", "modules") }

// moduleFiles lists the files of modules and of their dependencies, in the order to load them.
func (k Kernel) moduleFiles(modules ...string) ([]string, error) {
	versions, err := os.ReadDir(k.modulesDir())
	if err != nil || len(versions) != 1 {
		return nil, errors.Join(err, fmt.Errorf("%s must hold the modules of one kernel", k.modulesDir()))
	}
	args := []string{"-C", os.DevNull, "-d", k.dir(), "-S", versions[0].Name(), "--show-depends", "-a"}
	out, err := output("modprobe", append(args, modules...)...)
	var files []string
	for line := range strings.Lines(out) {
		if file, ok := strings.CutPrefix(strings.TrimSpace(line), "insmod "); ok && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	return files, err
}

// findProgram looks among the unpacked tools, in PATH, and in the directories for root's programs.
func findProgram(name string) (string, error) {
	for _, place := range []string{filepath.Join(cacheDir(), "tools", name), name, "/usr/sbin/" + name, "/sbin/" + name} {
		if path, err := exec.LookPath(place); err == nil {
			return filepath.Abs(path)
		}
	}
	return "", fmt.Errorf("program %s not found", name)
}

// output runs a program of this system.
func output(name string, args ...string) (string, error) {
	path, err := findProgram(name)
	if err != nil {
		return "", err
	}
	out, err := exec.Command(path, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", name, err, strings.TrimSpace(string(out)))
	}
	return string(out), nil
}

package mount

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

const (
	isolated = "SOLEVIP_TEST_ISOLATED"
	userRole = "SOLEVIP_TEST_USER"
)

// isolate is process 1 of the tests. They see only their own processes and disks, so that a bug
// can't harm the host. On SIGUSR1 it changes its directory to /dev/cwd.
const isolate = `mount -t proc proc /proc && mount -t tmpfs dev /dev && mount -t tmpfs run /run || exit
mknod -m 666 /dev/null c 1 3; mknod /dev/urandom c 1 9; mknod /dev/loop-control c 10 237; mknod /dev/btrfs-control c 10 234
trap 'cd -P /dev/cwd; rm /dev/cwd' USR1
"$@" &
while wait $!; code=$?; [ $code = 138 ]; do :; done
exit $code`

func TestMain(m *testing.M) {
	if role := os.Getenv(userRole); role != "" {
		playUser(role)
	}
	if os.Getenv(isolated) != "" || unix.Access("/dev/loop-control", unix.W_OK) != nil {
		os.Exit(m.Run())
	}
	cmd := exec.Command("sh", append([]string{"-c", isolate, "sh"}, os.Args...)...)
	cmd.Env = append(os.Environ(), isolated+"=1", "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID, Unshareflags: unix.CLONE_NEWNS}
	if cmd.Start() != nil {
		os.Exit(m.Run())
	}
	cmd.Wait()
	os.Exit(cmd.ProcessState.ExitCode())
}

// playUser uses the current directory in one way that a shell can't, and leaves it.
func playUser(role string) {
	var err error
	switch role {
	case "map":
		fd, _ := unix.Open("mapped", unix.O_RDWR|unix.O_CREAT, 0o600)
		_, err = unix.Mmap(fd, 0, 1, unix.PROT_READ, unix.MAP_SHARED)
		unix.Close(fd)
	case "socket":
		fd, _ := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM, 0)
		err = unix.Bind(fd, &unix.SockaddrUnix{Name: "socket"})
	case "root":
		dir, _ := os.Getwd()
		os.Chdir("/")
		err = unix.Chroot(dir)
	case "daemon":
		spec := service.Spec{Name: os.Getenv("MNT"), Mount: service.Mount{Device: os.Getenv("DEV")}}
		fmt.Println(New(service.Env{}, spec).Inspect(context.Background(), service.Stopped))
		os.Exit(0)
	case "fsck":
		_, err = unix.Open(os.Getenv("DEV"), unix.O_RDWR|unix.O_EXCL, 0)
	}
	if err != nil {
		panic(err)
	}
	if role != "root" {
		os.Chdir("/")
	}
	fmt.Println()
	time.Sleep(time.Hour)
}

// bed is a disk and its item. Scripts run in the bed's directory, with $DEV and $MNT.
type bed struct {
	*testing.T
	dir, loop, dev string
	spec           service.Spec
	item           service.Item
	note           string
}

// newBed makes a file system on a partition, which the item doesn't take for a lab's loop device.
// Its directory is a shared mount, as under systemd.
func newBed(t *testing.T, kind string) *bed {
	if os.Getenv(isolated) == "" {
		need.Missing(t, "needs root, namespaces and loop devices")
	}
	b := &bed{T: t, dir: t.TempDir()}
	need.Programs(t, "mkfs."+kind)
	if !strings.Contains(readText("/proc/filesystems"), kind) && exec.Command("modprobe", kind).Run() != nil {
		tier.Skip(t, tier.Inapplicable, "the kernel has no "+kind)
	}
	b.sh(`mount -t tmpfs --make-shared bed "$PWD"`)
	t.Cleanup(func() { unix.Unmount(b.dir, unix.MNT_DETACH) })
	b.loop = b.attach("image")
	b.sh("addpart " + b.loop + " 1 2048 650000")
	b.dev = b.node(filepath.Base(b.loop) + "p1")
	b.spec = service.Spec{Kind: service.KindMount, Name: b.dir + `/srv/my\ files`, Mount: service.Mount{Device: b.dev}}
	b.sh("mkfs." + kind + ` -q -L 'my disk' $DEV`)
	b.restart()
	return b
}

// attach makes a loop device that lasts until the test ends.
func (b *bed) attach(file string) string {
	b.sh("truncate -s 320M '" + file + "'")
	image, err := os.OpenFile(filepath.Join(b.dir, file), os.O_RDWR, 0)
	b.must(err)
	defer image.Close()
	control, err := os.Open("/dev/loop-control")
	b.must(err)
	defer control.Close()
	for {
		free, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		b.must(err)
		loop, err := os.OpenFile(b.node(fmt.Sprint("loop", free)), os.O_RDWR, 0)
		b.must(err)
		config := unix.LoopConfig{Fd: uint32(image.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR | unix.LO_FLAGS_PARTSCAN}}
		if err := unix.IoctlLoopConfigure(int(loop.Fd()), &config); err != unix.EBUSY {
			b.must(err)
			b.Cleanup(func() { loop.Close() })
			return loop.Name()
		}
		loop.Close() // another test was faster
		os.Remove(loop.Name())
	}
}

func (b *bed) node(name string) string {
	b.sh("mknod /dev/" + name + " b $(tr : ' ' </sys/class/block/" + name + "/dev)")
	b.Cleanup(func() { os.Remove("/dev/" + name) })
	return "/dev/" + name
}

// restart makes the item anew, as a new daemon does.
func (b *bed) restart() {
	b.item = New(service.Env{Note: func(text string) { b.note = text }}, b.spec)
}

func (b *bed) command(script string) *exec.Cmd {
	self, _ := os.Executable()
	cmd := exec.Command("sh", "-ec", `idle() { echo; exec sleep 1h; }; play() { exec env `+userRole+`=$1 "$0"; }; `+script, self)
	cmd.Dir, cmd.Env = b.dir, append(os.Environ(), "DEV="+b.dev, "MNT="+b.spec.Name, "IDLE=echo; exec sleep 1h")
	return cmd
}

func (b *bed) sh(script string) string {
	b.Helper()
	out, err := b.command(script).CombinedOutput()
	if err != nil {
		b.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

// user starts a script, and waits for its first line.
func (b *bed) user(script string) process {
	b.Helper()
	cmd := b.command(script)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	b.must(err)
	b.must(cmd.Start())
	b.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	_, err = bufio.NewReader(out).ReadString('\n')
	b.must(err)
	return process(cmd.Process.Pid)
}

func (b *bed) lives(p process, want bool) {
	b.Helper()
	if alive := p.link("exe") != ""; alive != want {
		b.Errorf("%v lives: %v; note: %s", p, alive, b.note)
	}
}

func (b *bed) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *bed) contains(text any, part string) {
	b.Helper()
	if !strings.Contains(fmt.Sprint(text), part) {
		b.Errorf("got %q; want it to contain %q", fmt.Sprint(text), part)
	}
}

func (b *bed) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(b.Context(), d)
	b.Cleanup(cancel)
	return ctx
}

const patience = 30 * time.Second

func (b *bed) checks(expected, want service.State, why string) {
	b.Helper()
	if r := b.item.Inspect(b.within(patience), expected); r.State != want || !strings.Contains(r.Why, why) {
		b.Fatalf("look: %+v; want %s, %q", r, want, why)
	}
}

func (b *bed) start() {
	b.Helper()
	b.must(b.item.Start(b.within(patience)))
	b.checks(service.Running, service.Running, "")
}

func (b *bed) stop() {
	b.Helper()
	b.must(b.item.Stop(b.within(patience)))
	b.checks(service.Stopped, service.Stopped, "")
}

// free stops the item, and asks the kernel itself whether the device is free.
func (b *bed) free() {
	b.Helper()
	b.stop()
	fd, err := unix.Open(b.dev, unix.O_EXCL|unix.O_CLOEXEC, 0)
	b.must(err)
	unix.Close(fd)
}

// fails wants a call to run out of time with a reason. On a busy machine it gets more time to find it.
func (b *bed) fails(call func(context.Context) error, why string) {
	b.Helper()
	for limit := 300 * time.Millisecond; ; limit *= 3 {
		if err := call(b.within(limit)); err == nil || limit > patience/3 || strings.Contains(err.Error(), why) {
			b.contains(err, why)
			return
		}
	}
}

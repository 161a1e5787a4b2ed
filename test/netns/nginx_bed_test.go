package netns_test

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nstest"
	"github.com/solevip/solevip/test/kit/ocf"
	"github.com/solevip/solevip/test/kit/redfishbmc"
)

// webBoot is the first process of a machine, which has its own network, /etc, /run and process
// list. SIGTERM shuts the machine down.
const webBoot = `exec >>$1/log 2>&1
node=$1 host=$2 daemon=$3
hostname $node
nsenter --net=$SWITCH sh -c "ip link delete $node 2>/dev/null
	ip link add $node up master switch type veth peer eth0 address 02:00:00:00:00:0$host netns 1"
ip address add 10.99.0.$host/24 dev eth0
ip link set lo up
ip link set eth0 up
mount -t proc proc /proc
mount -t tmpfs -o mode=755 tmpfs /run
mount -t overlay -o lowerdir=$node/etc:/etc overlay /etc
mount --bind $node/var /var/lib
mount --bind $node/var /var/log
cat /proc/sys/kernel/random/uuid >$node/boot_id
mount --bind $node/boot_id /proc/sys/kernel/random/boot_id
[ $node = arb ] || nginx
$daemon &
pid=$!
trap 'kill $pid; wait $pid; exit' TERM
while :; do sleep 1000 & wait $! || :; done`

var webNodes = []string{"lb1", "lb2", "arb"}

// webFarm is a switch with two web servers, an arbiter, their BMC and a client. Only the test's
// own goroutine is on the client's network.
type webFarm struct {
	t            *testing.T
	dir, network string
	bmc          *redfishbmc.BMC
	daemon       string // the command line that each machine starts

	mu       sync.Mutex
	running  map[string]*exec.Cmd
	powerOff []string // the machines that the BMC turned off
	closed   bool
}

func newWebFarm(t *testing.T) *webFarm {
	need.Programs(t, "nsenter", "unshare", "killall", "keepalived")
	need.Mounts(t)
	nginx := ocf.Nginx(t)
	nstest.Enter(t)
	// Without arp_ignore the bridge would answer for the client's address too.
	nstest.Run(t, "ip link add switch up type bridge; ip link set peer master switch; sysctl net.ipv4.conf.all.arp_ignore=1")
	f := &webFarm{
		t: t, dir: machineDir(t), running: map[string]*exec.Cmd{},
		network: fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), syscall.Gettid()),
		bmc:     redfishbmc.New(t, map[string]*redfishbmc.Machine{"lb1": {Power: "On"}, "lb2": {Power: "On"}}),
	}
	f.write("bmc.pass", redfishbmc.Password)
	f.write("bin/.keep", "")
	nstest.Check(t, os.Symlink(nginx, filepath.Join(f.dir, "bin/nginx")))
	for _, node := range webNodes {
		f.write(node+"/etc/nginx/nginx.conf", ocf.NginxConf("80", "/etc/nginx", "/run"))
		f.write(node+"/etc/nginx/index.html", node)
		f.write(node+"/var/nginx/error.log", "")
	}
	server := &http.Server{Handler: http.HandlerFunc(f.serveBMC)}
	go server.Serve(nstest.Must(tls.Listen("tcp", "10.99.0.1:443", f.bmc.TLS)))
	t.Cleanup(func() {
		server.Close()
		f.mu.Lock()
		defer f.mu.Unlock()
		f.closed = true
		for _, node := range webNodes {
			if f.halt(node); t.Failed() {
				t.Logf("%s:\n%s", node, f.read(node+"/log"))
			}
		}
	})
	return f
}

func (f *webFarm) write(name, text string) {
	f.t.Helper()
	path, mode := filepath.Join(f.dir, name), os.FileMode(0o644)
	if strings.HasPrefix(text, "#!") {
		mode = 0o755
	}
	nstest.Check(f.t, os.MkdirAll(filepath.Dir(path), 0o755))
	nstest.Check(f.t, os.WriteFile(path, []byte(text), mode))
}

func (f *webFarm) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(f.dir, name)) // A missing log is an empty one.
	return string(text)
}

// serveBMC answers Redfish, and then gives each machine the power that the BMC reports.
func (f *webFarm) serveBMC(w http.ResponseWriter, req *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bmc.Config.Handler.ServeHTTP(w, req)
	for _, node := range webNodes[:2] {
		switch on := f.bmc.Power(node) == "On"; {
		case on && f.running[node] == nil && !f.closed:
			f.boot(node)
		case !on && f.running[node] != nil:
			f.halt(node)
			f.powerOff = append(f.powerOff, node)
		}
	}
}

// start boots machines that have not run yet, or have shut down.
func (f *webFarm) start(nodes ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, node := range nodes {
		f.halt(node)
		f.boot(node)
	}
}

func (f *webFarm) boot(node string) {
	host := map[string]string{"lb1": "5", "lb2": "6", "arb": "7"}[node]
	machine := exec.Command("unshare", "--net", "--mount", "--uts", "--pid", "--kill-child",
		"sh", "-ec", webBoot, "init", node, host, f.daemon)
	machine.Dir = f.dir
	machine.Env = append(os.Environ(), "SWITCH="+f.network, "PATH="+f.dir+"/bin:"+os.Getenv("PATH"))
	if err := machine.Start(); err != nil {
		f.t.Error(err)
		return
	}
	f.running[node] = machine
}

// halt takes a machine off the switch, and ends its processes at once.
func (f *webFarm) halt(node string) {
	if machine := f.running[node]; machine != nil {
		_ = exec.Command("nsenter", "--net="+f.network, "ip", "link", "set", node, "nomaster").Run() // It may be gone.
		_ = machine.Process.Kill()
		_ = machine.Wait()
		delete(f.running, node)
	}
}

// run runs a shell script on a machine.
func (f *webFarm) run(node, script string) {
	f.t.Helper()
	f.mu.Lock()
	machine := f.running[node]
	f.mu.Unlock()
	ns := fmt.Sprintf("/proc/%d/ns/", machine.Process.Pid)
	c := exec.Command("nsenter", "--net="+ns+"net", "--mount="+ns+"mnt", "--pid="+ns+"pid_for_children", "sh", "-ec", script)
	c.Env = machine.Env
	if out, err := c.CombinedOutput(); err != nil {
		f.t.Fatalf("%s: %s: %v\n%s", node, script, err, out)
	}
}

// poweredOff lists the machines that the BMC has turned off.
func (f *webFarm) poweredOff() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Join(f.powerOff, " ")
}

// cut drops the frames between lb1 and some other machines, also after a reboot. Without any, it
// ends the cut.
func (f *webFarm) cut(others ...string) {
	script := "nft flush ruleset; nft 'add table bridge cut; add chain bridge cut c { type filter hook forward priority 0; }"
	for _, other := range others {
		script += fmt.Sprintf("; add rule bridge cut c iifname . oifname { lb1 . %s, %[1]s . lb1 } drop", other)
	}
	nstest.Run(f.t, script+"'")
}

// get returns the server that answers an HTTP request, or "-" if none does.
func (f *webFarm) get(vip netip.Addr) string {
	conn, err := net.DialTimeout("tcp", vip.String()+":80", 300*time.Millisecond)
	if err != nil {
		return "-"
	}
	defer conn.Close()
	// A request that a move interrupts may get no answer. Waiting longer would hide when the VIP moved.
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
	answer, _ := io.ReadAll(conn)
	_, body, _ := strings.Cut(string(answer), "\r\n\r\n")
	return cmp.Or(body, "-")
}

// watchARP asks for each VIP every 10 ms. The function that it returns counts the questions that
// were answered since its last call, and those that two machines answered.
func (f *webFarm) watchARP(vips []netip.Addr) func() (answered, twice int) {
	const arp = unix.ETH_P_ARP>>8 | unix.ETH_P_ARP&0xff<<8
	fd := nstest.Must(unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, arp))
	link := &unix.SockaddrLinklayer{Protocol: arp, Ifindex: nstest.Must(net.InterfaceByName("wire")).Index}
	nstest.Check(f.t, unix.Bind(fd, link))
	var (
		mu              sync.Mutex
		answered, twice int
		done            sync.WaitGroup
	)
	done.Go(func() {
		defer unix.Close(fd)
		var first [256][]byte // who answered each question
		// A probe (RFC 5227) teaches nobody an address. Its sender's MAC address numbers it.
		for n := byte(0); f.t.Context().Err() == nil; n++ {
			mac, vip := []byte{2, 0xff, 0, 0, 0, n}, vips[int(n)%len(vips)]
			first[n] = nil
			_ = unix.Sendto(fd, bytes.Join([][]byte{ // A question that is lost isn't counted.
				bytes.Repeat([]byte{0xff}, 6), mac, {8, 6, 0, 1, 8, 0, 6, 4, 0, 1}, mac, make([]byte, 10), vip.AsSlice(),
			}, nil), 0, link)
			time.Sleep(10 * time.Millisecond / time.Duration(len(vips)))
			mu.Lock()
			for frame := make([]byte, 64); ; {
				if _, err := unix.Read(fd, frame); err != nil {
					break
				}
				switch question := frame[37]; {
				case frame[21] != 2 || !bytes.Equal(frame[32:37], mac[:5]):
				case first[question] == nil:
					first[question] = bytes.Clone(frame[22:28])
					answered++
				case !bytes.Equal(first[question], frame[22:28]):
					twice++
				}
			}
			mu.Unlock()
		}
	})
	f.t.Cleanup(done.Wait)
	return func() (a, b int) {
		mu.Lock()
		defer mu.Unlock()
		a, b, answered, twice = answered, twice, 0, 0
		return a, b
	}
}

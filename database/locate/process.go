package locate

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	maxDescriptors            = 8192
	maxUnixBytes, maxTCPBytes = 16 << 20, 128 << 10
	unixListens, tcpListens   = "00010000", "0A" // in the columns Flags and st
)

// Verify fails if a process is a database server, and provably differs from a field of want.
func Verify(pid int, want Place) error {
	is, _ := running(pid, want)
	return compare(want, is)
}

// running corrects p by what the kernel knows of a server, and reports whether that listens. Right
// values stay as they are spelled. Paths and ports inside a container mean nothing here.
func running(pid int, p Place) (_ Place, listens bool) {
	dir := fmt.Sprintf("/proc/%d/", pid)
	name, _ := os.ReadFile(dir + "comm")
	if match(`^(postgres|postmaster|mariadbd|mysqld)\n`, string(name)) == "" || !sameFile(dir+"root", "/") {
		return p, false
	}
	sockets, ports := listeners(dir)
	isData := sameFile(dir+"cwd", p.Data)               // each kind of server works in its data directory
	data, err := os.Readlink(dir + "cwd")               // last, because it proves that the process still ran
	if err != nil || len(sockets) == 0 || data == "/" { // with socket activation it listens before it has started
		return p, false
	}
	if !isData {
		p.Data = strings.TrimSuffix(data, " (deleted)")
	}
	for i, path := range sockets {
		if !filepath.IsAbs(path) {
			sockets[i] = filepath.Join(data, path)
		}
		if in, port, is := strings.Cut(sockets[i], "/.s.PGSQL."); is {
			sockets[i], ports = in, []uint16{number(port, 10)}
		}
	}
	if !slices.ContainsFunc(sockets, func(path string) bool { return path == p.Socket || sameFile(path, p.Socket) }) {
		p.Socket = slices.Min(sockets)
	}
	if len(ports) > 0 && !slices.Contains(ports, p.Port) {
		p.Port = slices.Min(ports) // by default, MySQL's other ports are higher
	}
	return p, true
}

// listeners lists where a process accepts connections. The reads are limited for busy servers:
// listeners are among the first descriptors, and first in the TCP tables (proc_net(5)).
func listeners(dir string) (sockets []string, ports []uint16) {
	own := map[string]bool{}
	fds, _ := os.Open(dir + "fd") // the methods of a nil file only fail
	defer fds.Close()
	names, _ := fds.Readdirnames(maxDescriptors)
	for _, name := range names {
		target, _ := os.Readlink(dir + "fd/" + name)
		own[target] = true
	}
	for table, limit := range map[string]int64{"unix": maxUnixBytes, "tcp": maxTCPBytes, "tcp6": maxTCPBytes} {
		file, _ := os.Open(dir + "net/" + table)
		text, _ := io.ReadAll(io.LimitReader(file, limit))
		file.Close()
		for line := range strings.Lines(string(text)) {
			switch f := strings.Fields(line); {
			case len(f) == 8 && f[3] == unixListens && own["socket:["+f[6]+"]"] && f[7][0] != '@' && !strings.Contains(filepath.Base(f[7]), "mysqlx"):
				sockets = append(sockets, f[7])
			case len(f) > 9 && f[3] == tcpListens && own["socket:["+f[9]+"]"]:
				ports = append(ports, number(match(`:(.*)`, f[1]), 16))
			}
		}
	}
	return sockets, ports
}

package locate

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// listeningProcess starts a process that the kernel shows as a server, and returns its unit's
// properties and its place.
func listeningProcess(t *testing.T) (properties string, at Place) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	at = Place{Data: dir, Socket: dir + "/s"}
	check(os.Symlink("/bin/sh", dir+"/mysqld"))
	server := exec.CommandContext(t.Context(), dir+"/mysqld", "-c", "echo; read line")
	server.Dir = dir
	for network, address := range map[string]string{"unix": at.Socket, "tcp": "127.0.0.1:0"} {
		ln, err := (&net.ListenConfig{}).Listen(t.Context(), network, address)
		check(err)
		file, err := ln.(interface{ File() (*os.File, error) }).File()
		check(err)
		t.Cleanup(func() { file.Close(); ln.Close() })
		server.ExtraFiles = append(server.ExtraFiles, file)
		if tcp, is := ln.Addr().(*net.TCPAddr); is {
			at.Port = tcp.AddrPort().Port()
		}
	}
	_, err := server.StdinPipe()
	check(err)
	out, err := server.StdoutPipe()
	check(err)
	check(server.Start())
	t.Cleanup(func() { _ = server.Wait() })
	_, err = out.Read(make([]byte, 1))
	check(err)
	return fmt.Sprint("MainPID=", server.Process.Pid), at
}

func TestPortOfAProxy(t *testing.T) {
	properties, at := listeningProcess(t)
	inspect := func(k Kind, keys Place, last Found) (Found, error) {
		k.configured = func(_, _ string) (Place, error) { return at, nil }
		return k.inspect(keys, last, properties)
	}
	proxy := Place{Port: 9}
	for _, k := range []Kind{MariaDB, MySQL} {
		for _, last := range []Found{{}, {Place: at}, {Place: proxy.or(at)}} {
			if got, err := inspect(k, proxy, last); err != nil || got.Place != proxy.or(at) || got.BackendPort != at.Port || got.PID == 0 {
				t.Errorf("with the key, after %+v: %+v, %v", last, got, err)
			}
			if got, err := inspect(k, Place{}, last); err != nil || got.Place != at || got.BackendPort != 0 {
				t.Errorf("without the key, after %+v: %+v, %v", last, got, err)
			}
		}
		if _, err := inspect(k, Place{Port: 9, Data: "/other"}, Found{}); !strings.Contains(fmt.Sprint(err), "database.data") {
			t.Errorf("with other data: %v", err)
		}
	}
	if _, err := inspect(PostgreSQL, proxy, Found{}); !strings.Contains(fmt.Sprint(err), "database.port is 9") {
		t.Errorf("PostgreSQL: %v", err)
	}
}

func TestAClusterWithoutDebiansConfiguration(t *testing.T) {
	const lib, shop = "var/lib/postgresql/", "var/lib/postgresql/15/my-shop"
	for name, row := range map[string]struct {
		files []string
		unit  string
		found bool
	}{
		"the only one":     {files: []string{shop + "/PG_VERSION", lib + "15/empty/x"}, found: true},
		"a new disk":       {files: []string{shop + "/x", lib + ".cache/a/x", lib + "15/log"}, found: true},
		"beside kept data": {files: []string{shop + "/PG_VERSION", shop + "-extra-20261227-003719/PG_VERSION"}, found: true},
		"one of two":       {files: []string{shop + "/PG_VERSION", lib + "16/b/PG_VERSION"}},
		"the unit's":       {files: []string{shop + "/PG_VERSION", lib + "16/b/PG_VERSION"}, unit: "postgresql@15-my-shop.service", found: true},
		"a cluster's copy": {files: []string{shop + "/PG_VERSION", "etc/postgresql/15/my/postgresql.conf"}},
	} {
		write := machine(t)
		for _, file := range row.files {
			write(file, "")
		}
		want := Place{Unit: "postgresql@15-my-shop.service", Data: root + shop, Socket: "/run/postgresql", Port: 5432}
		got, err := PostgreSQL.Find(Query{Keys: Place{Unit: row.unit}, Group: "orders", NoSystemd: true})
		if found := got.Place == want && err == nil; found != row.found {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

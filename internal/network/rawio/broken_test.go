package rawio

import (
	"net"
	"path/filepath"
	"testing"
)

func TestBroken(t *testing.T) {
	listener, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	for name, event := range map[string]func(client, server net.Conn){
		"the server closes":       func(_, server net.Conn) { server.Close() },
		"the server sends a byte": func(_, server net.Conn) { server.Write([]byte{1}) },
		"the client closes":       func(client, _ net.Conn) { client.Close() },
	} {
		client, err := net.Dial("unix", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		server, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer server.Close()
		if client = Wrap(client); Broken(client) {
			t.Error("an idle connection counts as broken")
		}
		if event(client, server); !Broken(client) {
			t.Errorf("%s, and the connection doesn't count as broken", name)
		}
	}
}

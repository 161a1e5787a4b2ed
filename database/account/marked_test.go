package account

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAByteOrderMarkInAFileForReplicationIsNamed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "saved.pem")
	if err := os.WriteFile(path, []byte("\ufeff-----BEGIN CERTIFICATE-----\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, files := range []TLS{{CA: path}, {Cert: path, Key: "none"}, {Cert: "none", Key: path}} {
		if _, err := files.Config(netip.IPv6Loopback()); err == nil || !strings.Contains(err.Error(), path+" has a byte-order mark") {
			t.Errorf("%+v: %v", files, err)
		}
	}
}

package mariadbd

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/database/servercert"
)

// WriteCertificate writes the files that db init makes where it may write the server's options. A
// server that a control program starts needs them as ssl_cert and ssl_key.
func WriteCertificate(dir string, addresses ...netip.Addr) error {
	pair, err := servercert.New(addresses)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, servercert.CertName), pair.Cert, 0o644),
		os.WriteFile(filepath.Join(dir, servercert.KeyName), pair.Key, 0o600))
}

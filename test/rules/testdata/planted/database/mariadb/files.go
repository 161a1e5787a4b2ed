// Package mariadb reaches files in allowed and in forbidden ways.
package mariadb

import (
	"os"

	"github.com/solevip/solevip/internal/db/confine"
	"github.com/solevip/solevip/internal/host/durable"
)

func forbidden(path string) {
	os.Remove(path)
	durable.WriteFile(path, nil)
	each(os.RemoveAll)
}

func allowed(path string) {
	os.Lstat(path)
	os.ReadFile("/proc/" + path)
	confine.To(path).Do(func() error { return os.Remove(path) })
}

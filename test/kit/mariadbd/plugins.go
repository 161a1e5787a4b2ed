package mariadbd

import (
	"fmt"
	"os/exec"
	"path/filepath"
)

// PluginDir is the directory with the plugins of the package mariadb-server, such as
// file_key_management. test/setup.sh only unpacks that package.
func PluginDir() (string, error) {
	program, err := exec.LookPath("mariadbd-safe")
	if err != nil {
		return "", fmt.Errorf("needs the plugins of mariadb-server: run test/setup.sh: %w", err)
	}
	return filepath.Join(program, "../../lib/mysql/plugin"), nil
}

package mysqld

import (
	"os"
	"os/exec"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

// UseKeyring makes a control program start its server with component_keyring_file. The manifest and
// the component's configuration lie beside the server and its plugins, so dir gets links to those,
// and the server needs plugin_dir = DIR/plugin. Both files refer to others in DIR/data. The server
// sees dir as seen.
func UseKeyring(t testing.TB, dir, seen, control, keyring string) {
	root, _ := Root()
	if _, err := os.Stat(root + "/bin/mysqld"); err != nil {
		tier.Skip(t, tier.Inapplicable, "an unpacked system's server runs through a loader, and finds no manifest")
	}
	const script = `cd "$1"; mkdir plugin; ln -s "$0"/lib/plugin/*.so plugin; ln -s "$0/bin/mysqld" .
		sed -i "s|setsid [^ ]*mysqld|setsid $2/mysqld|" "$3"
		echo '{"read_local_manifest": true}' >mysqld.my
		echo '{"read_local_config": true}' >plugin/component_keyring_file.cnf
		echo '{"components": "file://component_keyring_file"}' >data/mysqld.my
		echo '{"path": "'"$4"'", "read_only": false}' >data/component_keyring_file.cnf`
	if out, err := exec.Command("sh", "-ec", script, root, dir, seen, control, keyring).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

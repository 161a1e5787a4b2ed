package mysqlbase

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

func TestTheLogsIndexIsReadAsTheServersUser(t *testing.T) {
	need.OtherUsers(t)
	const nobody = 65534
	top := t.TempDir()
	at := func(name string) string { return filepath.Join(top, name) }
	list := []byte("./log.000001\n./log.000002\n")
	if err := errors.Join(os.Chmod(top, 0o755), os.Chmod(filepath.Dir(top), 0o755), os.Mkdir(at("data"), 0o700), os.Chown(at("data"), nobody, nobody),
		os.WriteFile(at("data/log.000002"), []byte("seven b"), 0o644), os.WriteFile(at("data/own.index"), list, 0o644),
		os.WriteFile(at("roots"), list, 0o600), os.Symlink(at("roots"), at("data/linked.index"))); err != nil {
		t.Fatal(err)
	}
	h := &Host{o: &Options{Data: at("data")}}
	for index, want := range map[string]logSize{"own.index": {at("data/log.000002"), 7}, "linked.index": {}} {
		if got := h.sizeOfLog(index); got != want {
			t.Errorf("%s gives %v, not %v", index, got, want)
		}
	}
}

package salvage

import (
	"os"
	"testing"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestADirectoryIsSavedWholeAndOnce(t *testing.T) {
	parent := t.TempDir()
	data := datadir.Dir(parent + "/data")
	must(t, os.Mkdir(string(data), 0o700))
	for name, bad := range map[string]File{
		"a missing file":   CopyOf(data, data.Path("missing"), 0),
		"a file too large": {name: "large", size: 1 << 60},
	} {
		_, err := Save(t.Context(), data, "label", []File{Text("a", "lost"), bad})
		if left, _ := os.ReadDir(parent); err == nil || len(left) != 1 {
			t.Errorf("%s leaves %v: %v", name, left, err)
		}
	}
	for _, text := range []string{"first", "second"} {
		path, err := Save(t.Context(), data, "label", []File{Text("a", text)})
		if got, _ := os.ReadFile(path + "/a"); err != nil || string(got) != "first" {
			t.Errorf("after the %s attempt the file has %q: %v", text, got, err)
		}
		for _, saved := range []string{path, path + "/a"} {
			info, err := os.Stat(saved)
			must(t, err)
			if info.Mode()&0o077 != 0 {
				t.Errorf("others can read the rows in %s: %v", saved, info.Mode())
			}
		}
	}
}

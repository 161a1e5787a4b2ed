package packages

import (
	"encoding/binary"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

// packageFile is the one package whose name has this ending.
func packageFile(t *testing.T, ending string) string {
	t.Helper()
	found, _ := filepath.Glob(filepath.Join(packages(t), "*"+ending))
	if len(found) != 1 {
		t.Fatalf("no %s was built", ending)
	}
	return found[0]
}

func filesOfRPM(t *testing.T) map[string]uint16 {
	t.Helper()
	rpm, err := os.ReadFile(packageFile(t, ".rpm"))
	if err != nil {
		t.Fatal(err)
	}
	return modesInRPM(rpm)
}

func TestZshCompletionIsWhereEachSystemLooks(t *testing.T) {
	tier.Long(t)
	deb, err := exec.Command("dpkg-deb", "--contents", packageFile(t, ".deb")).Output()
	if err != nil {
		t.Fatal(err)
	}
	for want, paths := range map[string][]string{
		"/usr/share/zsh/vendor-completions/_solevip": strings.Fields(strings.ReplaceAll(string(deb), " ./", " /")),
		"/usr/share/zsh/site-functions/_solevip":     slices.Collect(maps.Keys(filesOfRPM(t))),
	} {
		got := slices.DeleteFunc(paths, func(path string) bool { return filepath.Base(path) != "_solevip" })
		if !slices.Equal(got, []string{want}) {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}

// rpm refuses a package that has another package's directory with another mode.
func TestTheRPMOwnsOnlyItsOwnDirectories(t *testing.T) {
	tier.Long(t)
	modes := filesOfRPM(t)
	if modes["/usr/sbin/solevip"] != 0o100755 {
		t.Errorf("the program has mode %o", modes["/usr/sbin/solevip"])
	}
	for path, mode := range modes {
		if !strings.Contains(path, "solevip") {
			t.Errorf("it owns %s", path)
		}
		if rights := mode & 0o7777; rights != 0o644 && rights != 0o755 && path != "/etc/solevip" {
			t.Errorf("%s has mode %o", path, rights)
		}
	}
}

// modesInRPM reads the list of files from the second header of a package.
func modesInRPM(rpm []byte) map[string]uint16 {
	const lead, tagModes, tagDirIndexes, tagBaseNames, tagDirNames = 96, 1030, 1116, 1117, 1118
	number := func(b []byte, i int) int { return int(binary.BigEndian.Uint32(b[4*i:])) }
	signature := rpm[lead:]
	header := signature[(16+16*number(signature, 2)+number(signature, 3)+7)&^7:]
	entries := number(header, 2)
	values, counts := map[int][]byte{}, map[int]int{}
	for i := range entries {
		entry := header[16+16*i:]
		values[number(entry, 0)], counts[number(entry, 0)] = header[16+16*entries+number(entry, 2):], number(entry, 3)
	}
	texts := func(tag int) []string {
		return strings.SplitN(string(values[tag]), "\x00", counts[tag]+1)[:counts[tag]]
	}
	modes, dirs := map[string]uint16{}, texts(tagDirNames)
	for i, name := range texts(tagBaseNames) {
		modes[dirs[number(values[tagDirIndexes], i)]+name] = binary.BigEndian.Uint16(values[tagModes][2*i:])
	}
	return modes
}

package local

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

const serverUser = 65534

// rootsFolder returns a new directory that all users may enter.
func rootsFolder(t *testing.T) string {
	need.OtherUsers(t)
	top := t.TempDir()
	must(t, os.Chmod(top, 0o755))
	must(t, os.Chmod(filepath.Dir(top), 0o755))
	return top
}

func TestOldDataStayOnTheirDisksInDirectoriesOfRoots(t *testing.T) {
	top := rootsFolder(t)
	other, err := os.MkdirTemp("/dev/shm", "solevip-test")
	if err != nil {
		need.Missing(t, "needs a second file system: %v", err)
	}
	t.Cleanup(func() { os.RemoveAll(other) })
	first, _ := diskOf(top)
	if second, _ := diskOf(other); first == second {
		need.Missing(t, "needs a temporary directory outside of /dev/shm")
	}
	e := Exchange{Data: other + "/home/main", Vital: "global", Spaces: "spaces"}
	must(t, os.Mkdir(other+"/home", 0o755))
	data, space := top+"/pg", other+"/ts"
	put(t, "old", data+"/global/control", space+"/V15/rows")
	must(t, os.Mkdir(data+"/spaces", 0o700))
	must(t, os.Symlink(space, data+"/spaces/1"))
	must(t, os.Symlink(data, e.Data))
	for _, dir := range []string{data, space} {
		must(t, os.Chmod(filepath.Dir(dir), 0o755))
		must(t, os.Chown(dir, serverUser, serverUser))
	}
	for _, dir := range []string{data, space, other + "/home"} {
		must(t, ChownLike(dir, data))
	}
	s := Space{ID: "1", Name: "ts", Dir: space}
	must(t, e.Prepare(Layout{Spaces: []Space{s}, Prefix: "V15"}))
	put(t, "new", e.Fresh()+"/global/control", e.Staged(s)+"/V15/rows")
	must(t, os.Mkdir(e.Fresh()+"/spaces", 0o700))
	for _, err := range []error{e.Claim(), e.Attach(s), e.AdoptOwned(), e.KeepOld(), e.Do(), e.Forget()} {
		must(t, err)
	}
	kept := e.keptPaths()
	if len(kept) != 2 || e.keptWithin() != nil {
		t.Fatalf("kept: %v", kept)
	}
	for _, dir := range []string{data, space} {
		if beside, _ := filepath.Glob(dir + "-extra-*"); len(beside) != 1 {
			t.Fatalf("nothing lies beside %s: %v", dir, kept)
		} else if dir == data {
			holds(t, "old", beside[0]+"/global/control", beside[0]+"/spaces/1/V15/rows")
		}
	}
	must(t, e.MoveKeptOut())
	holds(t, "new", e.Data+"/global/control", e.Data+"/spaces/1/V15/rows")
}

func TestOnlyAdoptGivesTheNewDataAway(t *testing.T) {
	for want, adopt := range map[int]func(Exchange) error{serverUser: Exchange.Adopt, 0: Exchange.AdoptOwned} {
		e := Exchange{Data: rootsFolder(t) + "/data"}
		put(t, "new", e.Fresh()+"/base/rows")
		must(t, os.Chown(e.Data, serverUser, serverUser))
		must(t, adopt(e))
		if uid, _, err := Owner(e.Fresh() + "/base/rows"); uid != want || err != nil {
			t.Errorf("the new data belong to %d, %v; want %d", uid, err, want)
		}
	}
}

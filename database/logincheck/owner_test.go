package logincheck

import (
	"errors"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

func TestAFixHasOnlyTheRightsOfTheServersUser(t *testing.T) {
	need.OtherUsers(t)
	need.Programs(t, "runuser")
	nobody, err := user.Lookup("nobody")
	need.Available(t, err)
	uid, _ := strconv.Atoi(nobody.Uid)
	gid, _ := strconv.Atoi(nobody.Gid)
	dir, err := os.MkdirTemp("", "logins") // the user can't enter t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	const text = "-----BEGIN KEY-----\nAAAA\n-----END KEY-----\n"
	must(os.Chmod(dir, 0o755))
	for name, owner := range map[string]int{"/data": uid, "/conf": uid, "/roots": 0} {
		must(os.Mkdir(dir+name, 0o755), os.Chown(dir+name, owner, gid), os.WriteFile(dir+name+"/a.pem", []byte(text), 0o644))
	}
	must(os.WriteFile(dir+"/roots/secret.pem", []byte(text), 0o600), os.Symlink(dir+"/roots", dir+"/data/link"))
	for path, want := range map[string]bool{"/conf/a.pem": true, "/roots/a.pem": false} {
		if got := DataDir(dir + "/data").Read(dir + path); !got.Valid || got.Replaceable != want {
			t.Errorf("got %+v", got)
		}
	}
	m := member{Member: Member{Facts: Facts{Owner: "nobody"}}}
	for _, row := range []struct {
		from, to string
		works    bool
	}{
		{"/conf/a.pem", "/data/new.pem", true},
		{"/data/link/secret.pem", "/data/stolen.pem", false},
		{"/conf/a.pem", "/data/link/new.pem", false},
	} {
		w := Warning{}.copy(m, m, "key", []transfer{{file(dir + row.from), dir + row.to, private}}, "true")
		out, err := exec.Command("sh", "-c", `ssh() { eval "$3"; }; `+w.Command).CombinedOutput()
		if got, _ := os.ReadFile(dir + row.to); (err == nil) != row.works || (string(got) == text) != row.works {
			t.Errorf("%s to %s: %v, %s", row.from, row.to, err, out)
		}
	}
}

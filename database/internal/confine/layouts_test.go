package confine

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/internal/problem"
)

func TestADirectoryThatTheServerReachesByItsGroup(t *testing.T) {
	const refused = -1
	for name, row := range map[string]struct {
		entries    string
		mode       fs.FileMode
		unit, want int
	}{
		"an administrator's":            {"stranger data/, server data/ibdata1", 0o770, 0, server},
		"an administrator's, empty":     {"stranger data/", 0o770, server, server},
		"in the middle of a rebuild":    {"stranger data/, server data/.solevip-old/", 0o770, 0, server},
		"root's, empty":                 {"root data/", 0o770, server, server},
		"root's, with a backup":         {"root data/, stranger data/backup/, server data/mysql/", 0o770, 0, server},
		"only a backup":                 {"root data/, stranger data/backup/", 0o770, server, server},
		"only a backup, and no unit":    {"root data/, stranger data/backup/", 0o770, 0, refused},
		"the unit outranks the files":   {"root data/, stranger data/ibdata1", 0o770, server, server},
		"the user's, with another file": {"server data/, stranger data/ibdata1", 0o770, 0, server},
		"the group only reads":          {"stranger data/", 0o750, server, otherUser},
		"sticky":                        {"stranger data/", 0o770 | fs.ModeSticky, server, otherUser},
		"the unit's user is no member":  {"root data/", 0o770, otherUser, refused},
	} {
		t.Run(name, func(t *testing.T) {
			data := build(t, strings.Split(row.entries, ", ")...) + "/data"
			must(t, os.Chown(data, -1, server), os.Chmod(data, row.mode))
			u := To(data)
			u.Expect(row.unit)
			uid, _, err := u.IDs()
			if err != nil {
				uid = refused
			}
			if uid != row.want {
				t.Fatalf("got user %d, %v; want %d", uid, err, row.want)
			}
			if uid == server {
				must(t, u.Inside().RemoveAll(data+"/ibdata1"), u.Check(),
					u.Inside().MkdirForUser(data+"/.solevip-new"))
			}
		})
	}
}

func TestTheRemedyForALinkWorks(t *testing.T) {
	account := func(u User) error { return u.Beside().WriteFile(u.AccountFile(), nil) }
	password := func(u User) error {
		_, err := u.WriteBesideTarget(".solevip-5432.pass", nil)
		return err
	}
	for name, row := range map[string]struct {
		entries, link string
		use           func(User) error
	}{
		"above the data":     {"server a/b > disk", "/a/b", account},
		"to the data":        {"server a/b/, server a/b/data > disk/data", "/a/b/data", password},
		"an administrator's": {"server a/b/, stranger a/b/data > disk/data", "/a/b/data", User.Check},
	} {
		t.Run(name, func(t *testing.T) {
			top := build(t, strings.Split("server a/, root disk/, server disk/data/, "+row.entries, ", ")...)
			u, want := To(top+"/a/b/data"), problem.Command("chown", "-h", "root", top+row.link)
			err := row.use(u)
			if p, _ := errors.AsType[problem.Problem](err); p.Command != want || !strings.Contains(err.Error(), want) {
				t.Fatalf("got %v; want %s", err, want)
			}
			must(t, os.Lchown(top+row.link, 0, -1), row.use(u))
		})
	}
}

func TestAPasswordFileBehindTheUsersLinkIsUpdated(t *testing.T) {
	for entries, want := range map[string]string{
		"server disk/.solevip-1.pass":                              "new",
		"root disk/.solevip-1.pass":                                "private",
		"root disk/.solevip-1.pass, root disk/.solevip-pg.account": "new",
	} {
		const layout = "server a/, root disk/, server disk/pg/, server a/data > disk/pg, "
		top := build(t, strings.Split(layout+entries, ", ")...)
		_, err := To(top+"/a/data").WriteBesideTarget(".solevip-1.pass", []byte("new"))
		text, _ := os.ReadFile(top + "/disk/.solevip-1.pass")
		if string(text) != want || (err == nil) != (want == "new") {
			t.Errorf("%s: the file has %q, %v", entries, text, err)
		}
	}
}

func TestOnlyAFolderOfOldDataMovesBeside(t *testing.T) {
	const suffix = "-extra-20260101-120000"
	top := build(t, "server data/", "root ssd/", "server ssd/ts/", "server ssd/ts/old/", "server ssd/ts/file",
		"server ssd/ts/link > data", "server ssd/alias > ssd/ts", "root ssd/roots/", "root ssd/roots/old/",
		"root ssd/ts"+suffix+"b/")
	move := func(dir, name, suffix string) error {
		return To(top+"/data").In(top+"/ssd/"+dir).MoveBeside(top+"/ssd/"+dir+"/"+name, suffix)
	}
	for i, err := range []error{move("ts", "file", suffix), move("ts", "link", suffix), move("ts", "old", suffix+".d"),
		move("ts", "old", suffix+"b"), move("alias", "old", suffix), move("roots", "old", suffix)} {
		if err == nil || strings.Contains(err.Error(), "/proc/") {
			t.Errorf("move %d: %v", i, err)
		}
	}
	must(t, move("ts", "old", suffix), os.Remove(top+"/ssd/ts"+suffix))
}

package rules

import (
	"go/ast"
	"slices"
	"strings"
)

// plainCalls reach a file with the caller's rights, through any link. Those that only read a file's
// attributes are left out.
var plainCalls = map[string]string{
	"os": `Chdir Chmod Chown Chtimes CopyFS Create CreateTemp DirFS Lchown Link Mkdir MkdirAll Open OpenFile OpenInRoot
		OpenRoot ReadDir ReadFile Remove RemoveAll Rename Symlink Truncate WriteFile FindProcess`,
	"os/exec":                         "Command CommandContext",
	"syscall":                         "Kill Open",
	"crypto/tls":                      "LoadX509KeyPair",
	module + "/internal/host/durable": "SyncDir WriteFile WriteFileWith",
}

// plainAllowed lists the packages, files and functions whose paths the server's user can't
// influence.
var plainAllowed = map[string]string{
	"database/internal/drivertest":               "it is test code",
	"database/internal/unit":                     "its files are in systemd's directories",
	"database/internal/mysqlbase.ServerID":       "it reads /etc/machine-id",
	"database/internal/setup.MemoryBudget":       "it reads the kernel's files",
	"database/keycopy.exchange":                  "its caller has the user's rights, or the directory is root's",
	"database/local.ChownLike":                   "its directory is a new temporary one",
	"database/local.MayCreate":                   "its caller has the user's rights",
	"database/local.Unpack":                      "it starts its program as the user",
	"database/local.withPrefix":                  "it returns only names that solevip gives",
	"database/local.writeBlock":                  "its caller has the user's rights",
	"database/mariadb.backupLogin":               "its directory is a new temporary one",
	"database/mariadb.launch":                    "the role file is in solevip's run directory",
	"database/mariadb.launchUntruncated":         "likewise",
	"database/mariadb.reachedServer":             "likewise",
	"database/postgresql/internal/localwal.Dump": "its directory is a new temporary one",
	"database/postgresql/internal/relay":         "its directory is a new temporary one",
	"database/locate.ReadRecord":                 "its file is in solevip's state directory",
	"database/locate.unit":                       "its file is in systemd's directory",
	"database/locate/process.go":                 "it reads the kernel's files",
}

const confinement = "database/internal/confine"

// usesServerFiles reports whether a package may reach a database server's files.
func usesServerFiles(dir string) bool {
	isDatabase := strings.HasPrefix(dir, "database/") && !isWithin(dir, confinement, "database/failpoint")
	return isDatabase || strings.HasPrefix(dir, "cmd/solevip/internal/db")
}

// plainFiles checks that database code reaches files through package confine. A plain call is
// allowed for a path below /proc, and inside a function literal that is passed to a user's Do.
func plainFiles(f source) (out []string) {
	if f.test || !usesServerFiles(f.dir) || plainAllowed[f.dir] != "" || plainAllowed[f.dir+"/"+f.name] != "" {
		return nil
	}
	banned := map[string][]string{}
	for path, name := range f.imported() {
		banned[name] = strings.Fields(plainCalls[path])
	}
	visit := func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			return plainAllowed[f.dir+"."+n.Name.Name] == ""
		case *ast.CallExpr:
			return !hasUsersRights(n) && (len(n.Args) == 0 || !inProc(n.Args[0]))
		case *ast.SelectorExpr:
			if x, is := n.X.(*ast.Ident); is && slices.Contains(banned[x.Name], n.Sel.Name) {
				out = append(out, f.says(n.Pos(),
					"%s.%s would act as root where the server's user may put a link: use %s",
					x.Name, n.Sel.Name, confinement))
			}
		}
		return true
	}
	ast.Inspect(f.ast, visit)
	return out
}

// hasUsersRights recognizes a call such as confine.To(data).Do(func() error { ... }).
func hasUsersRights(call *ast.CallExpr) bool {
	method, is := call.Fun.(*ast.SelectorExpr)
	if !is || method.Sel.Name != "Do" || len(call.Args) != 1 {
		return false
	}
	_, literal := call.Args[0].(*ast.FuncLit)
	user, is := method.X.(*ast.CallExpr)
	if !is || !literal {
		return false
	}
	maker, is := user.Fun.(*ast.SelectorExpr)
	return is && slices.Contains([]string{"To", "OwnerOf", "Owner", "user"}, maker.Sel.Name)
}

// inProc recognizes a path that begins with the literal "/proc/", also as the format of Sprintf.
func inProc(path ast.Expr) bool {
	switch e := path.(type) {
	case *ast.BasicLit:
		return strings.HasPrefix(e.Value, `"/proc/`)
	case *ast.BinaryExpr:
		return inProc(e.X)
	case *ast.CallExpr:
		return len(e.Args) > 0 && inProc(e.Args[0])
	}
	return false
}

package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/internal/text/spelling"
)

// unusable is the error of an item that can't run until somebody changes the file or the node.
type unusable service.Finding

func (u unusable) Error() string {
	if u.Remedy == "" {
		return u.What
	}
	return u.What + "; " + u.Remedy
}

func refusal(key, what, remedy string) service.Finding {
	return service.Finding{Refuses: true, Key: key, What: what, Remedy: remedy}
}

var fileName = regexp.MustCompile(`^\w[\w.+-]*$`)

// locate returns the path of an agent that is safe to run as root. Its error is an [unusable].
func locate(a service.Agent) (string, error) {
	if !fileName.MatchString(a.Provider) || !fileName.MatchString(a.Type) {
		what := fmt.Sprintf("%q is not the name of an agent", "ocf:"+a.Provider+":"+a.Type)
		return "", unusable(refusal("name", what, "write it like ocf:heartbeat:nginx"))
	}
	path := filepath.Join(root(), "resource.d", a.Provider, a.Type)
	err := proc.Check(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", unusable{Refuses: true, Missing: true, Key: "name", What: "the agent " + path + " is not installed", Remedy: howToGet(a)}
	}
	if err == nil {
		err = proc.CheckStart(path)
	}
	if err != nil {
		return "", unusable(refusal("name", err.Error(), ""))
	}
	return path, nil
}

// howToGet is the remedy for a missing agent.
func howToGet(a service.Agent) string {
	install := "install the package that has the agents of " + a.Provider
	if a.Provider == "heartbeat" {
		install = "install the package resource-agents (on Ubuntu: resource-agents-base and resource-agents-extra)"
	}
	dir := filepath.Join(root(), "resource.d")
	if near, ok := spelling.Nearest(a.Type, namesIn(filepath.Join(dir, a.Provider))); ok && near != a.Type {
		return "did you mean " + near + "? Otherwise " + install
	}
	if near, ok := spelling.Nearest(a.Provider, namesIn(dir)); ok && near != a.Provider {
		return "did you mean the provider " + near + "?"
	}
	return install
}

func namesIn(dir string) (names []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

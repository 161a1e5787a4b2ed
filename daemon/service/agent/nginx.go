package agent

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/solevip/solevip/internal/host/input"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/service"
)

// This file mends two stops that the nginx agent gets wrong. It reads only files that the agent has
// just read, so a dead disk stops the agent first.

var pidDirective = regexp.MustCompile(`(?m)^[ \t]*pid[ \t]+(/[\w./-]+)[ \t]*;`)

// nginxPidFile is "" for any other agent, and for a configuration that names none.
func nginxPidFile(a service.Agent) string {
	if a.Provider != "heartbeat" || a.Type != "nginx" {
		return ""
	}
	text, _ := input.Read(cmp.Or(a.Options["configfile"], "/etc/nginx/nginx.conf"), 1<<20)
	if found := pidDirective.FindSubmatch(text); found != nil {
		return string(found[1])
	}
	return ""
}

// withPidOnly returns an nginx's spec with a configuration that has only the real one's pid line,
// which is all that stop and monitor need. The agent evaluates other lines in its shell, so one open
// quote keeps it from stopping a running server.
func withPidOnly(spec service.Spec) (_ service.Spec, ok bool) {
	pidFile := nginxPidFile(spec.Agent)
	path := filepath.Join(stateDir(), "solevip-"+url.PathEscape(spec.Name)+".conf")
	if pidFile == "" || os.WriteFile(path, []byte("pid "+pidFile+";\n"), 0o600) != nil {
		return spec, false
	}
	options := map[string]string{}
	maps.Copy(options, spec.Agent.Options)
	options["configfile"] = path
	spec.Agent.Options = options
	return spec, true
}

// endNginxWorkers follows a stop, and reports whether it found any. The agent misses the workers of a
// master that was killed, and they keep the port. They are still in that master's session.
func endNginxWorkers(ctx context.Context, a service.Agent) bool {
	pidFile := nginxPidFile(a)
	if pidFile == "" {
		return false
	}
	text, _ := input.Read(pidFile, 1<<20) // a master that ends by itself removes it
	master, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || master <= 1 {
		return false
	}
	res, err := proc.Run(ctx, proc.Command{
		Path: "/usr/bin/pkill", Args: []string{"-KILL", "-s", strconv.Itoa(master), "-x", "nginx"}, Env: proc.Env(),
	})
	return err == nil && res.Code == 0
}

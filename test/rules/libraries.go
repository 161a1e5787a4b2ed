package rules

import (
	"strconv"
	"strings"
)

// libraries lists each third-party module, and the folders of the product that may import it, so
// that its types stop at an adapter. Tests and their support may import all of them.
var libraries = map[string]string{
	"github.com/bougou/go-ipmi":           "fence/ipmi",
	"github.com/cloudflare/ipvs":          "daemon/balance/ipvs",
	"github.com/coreos/go-systemd":        "cmd daemon/service",
	"github.com/go-sql-driver/mysql":      "cmd/solevip/internal/dbprobe daemon/health database/internal/mysqlbase",
	"github.com/go-viper/mapstructure":    "config/internal/schema",
	"github.com/google/nftables":          "internal/host/portfilter vip/internal/guard",
	"github.com/hashicorp/go-hclog":       "raftnode",
	"github.com/hashicorp/raft":           "raftnode",
	"github.com/hashicorp/raft-boltdb":    "raftnode/internal/disk",
	"github.com/jackc/pgx":                "cmd/solevip/internal/dbprobe daemon/health database/postgresql",
	"github.com/mdlayher/arp":             "daemon/health vip/internal",
	"github.com/mdlayher/genetlink":       "daemon/balance/ipvs",
	"github.com/mdlayher/ndp":             "vip/internal",
	"github.com/mdlayher/netlink":         "daemon/balance/ipvs daemon/health internal vip/internal vrrp/conn",
	"github.com/mdlayher/packet":          "daemon/health",
	"github.com/mdlayher/socket":          "vip/internal",
	"github.com/moby/sys/mountinfo":       "daemon/service internal/host",
	"github.com/prometheus/client_golang": "daemon/metrics",
	"github.com/prometheus/procfs":        "cmd daemon database internal/host",
	"github.com/rogpeppe/go-internal":     "cmd/solevip/internal/apply",
	"github.com/spf13/cobra":              "cmd",
	"github.com/spf13/pflag":              "cmd",
	"github.com/spf13/viper":              "config/internal/schema",
	"github.com/vishvananda/netlink":      "daemon/health/internal vip/internal",
	"github.com/wneessen/go-mail":         "daemon/notify/mail",
	"go.etcd.io/bbolt":                    "raftnode/internal/disk",
	"go.etcd.io/etcd":                     "arbiter/etcd",
	"go.uber.org/zap":                     "arbiter/etcd",
	"go.yaml.in/yaml":                     "config/internal/schema",
	"golang.org/x/net":                    "daemon/health internal/network vip/internal vrrp/conn",
	"golang.org/x/sys":                    "cmd daemon database fence/watchdog internal raftnode vip vrrp/conn",
	"golang.org/x/sync":                   "database/verify",
	"golang.org/x/term":                   "cmd",
	"golang.org/x/text":                   "internal/host/input",
	"golang.org/x/time":                   "internal/network vip",
	"google.golang.org/grpc":              "arbiter/etcd",

	"github.com/anishathalye/porcupine": "",
	"github.com/creack/pty":             "",
	"github.com/google/go-cmp":          "",
	"github.com/prometheus/common":      "",
	"github.com/vishvananda/netns":      "",
	"go.uber.org/goleak":                "",
	"pgregory.net/rapid":                "",
}

// checkLibraries finds the imports of other people's packages that a file may not have.
func checkLibraries(f source) (out []string) {
	for _, i := range f.ast.Imports {
		path, _ := strconv.Unquote(i.Path.Value)
		if why := whyNotImport(f, path); why != "" {
			out = append(out, f.says(i.Pos(), "%s may not import %s: %s", f.dir, path, why))
		}
	}
	return out
}

func whyNotImport(f source, path string) string {
	isTest := f.test || isWithin(f.dir, "test")
	if isWithin(path, "text/template", "html/template") && !isTest {
		return "the linker would keep every unused method, which takes megabytes"
	}
	if !isThirdParty(path) {
		return ""
	}
	for library, folders := range libraries {
		switch {
		case !isWithin(path, library):
		case isTest || isWithin(f.dir, strings.Fields(folders)...):
			return ""
		case folders == "":
			return "it is only for tests"
		default:
			return "its types stop at " + folders
		}
	}
	return "add it to test/rules/libraries.go, with the adapters that need it"
}

// isThirdParty reports whether an import is neither ours nor the standard library's.
func isThirdParty(path string) bool {
	return strings.Contains(topFolder(path), ".") && !isWithin(path, module)
}

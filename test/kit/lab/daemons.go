package lab

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"text/template"
	"time"

	"github.com/solevip/solevip/internal/cert"
)

// daemon is the software under test on the machines.
type daemon interface {
	configure(*Lab) error
	// command is how to start it on a machine; no argv where it doesn't run.
	command(*Lab, Node) (argv, env []string)
}

func (l *Lab) daemon() daemon {
	switch l.Program {
	case Keepalived:
		return keepalived{}
	case Custom:
		return custom{}
	}
	return solevip{}
}

type custom struct{}

func (custom) configure(*Lab) error                        { return nil }
func (custom) command(l *Lab, _ Node) (argv, env []string) { return []string{l.Binary}, nil }

type solevip struct{}

// Connect is how long a lab's BMC may be silent before it counts as dead.
const Connect = time.Second

var solevipFile = template.Must(template.New("solevip.yaml").Parse(`cluster:
  name: {{.Cluster}}
{{- with .Port}}
  port: {{.}}
{{- end}}
{{- if not .Lab.Remote}}
  tls: {{.TLS}}
{{- end}}
{{- with .Lab.Rejoin}}
  rejoin: {{.}}
{{- end}}
{{- if not (or .Lab.Defaults .Lab.NoGraceKey)}}
  reconnect_grace: {{.Lab.Grace}}
{{- end}}
{{- if .Lab.Watchdog}}
  watchdog: {device: /dev/watchdog0}
{{- end}}
  nodes:
{{- range .Nodes}}
    {{.Name}}: {address: {{.Addr}}{{if not .Member}}, role: arbiter{{end}}}
{{- end}}
{{- if not .Lab.Simulated}}
metrics: {listen: "127.0.0.1:9420"}
{{- end}}
{{- if or (not .Lab.DefaultTTL) .Lab.NoFailsafe .Lab.Etcd .Lab.Remote}}
ledger:
{{- end}}
{{- if not .Lab.DefaultTTL}}
  ttl: {{.Lab.TTL}}
{{- end}}
{{- if .Lab.NoFailsafe}}
  failsafe: false
{{- end}}
{{- if .Lab.Etcd}}
  backend: etcd
  etcd: {endpoints: [{{range $i, $e := .Lab.Etcd}}{{if $i}}, {{end}}"{{$e}}"{{end}}], insecure: true}
{{- end}}
{{- if .Lab.Remote}}
  backend: remote
  arbiters: [{{range $i, $a := .Arbiters}}{{if $i}}, {{end}}{{$a.Addr}}{{end}}]
  tls: {{.TLS}}
{{- end}}
{{- if eq .Lab.Protection "fence"}}
fencing:
{{- range .Nodes}}{{if .Member}}
  {{.Name}}:
{{- if not $.Lab.Virtual}}
    verify_timeout: 3s
{{- end}}
{{- if not (or $.Lab.Defaults $.Lab.ThenOn)}}
    then: off
{{- end}}
    levels:
{{- with index $.Webhooks .Name}}
      - - webhook: {url: "http://{{.Addr}}/power/{action}", status: {url: "http://{{.Addr}}/power", "off": "~ ^off$"}}
{{- else}}
      - - ipmi: {address: {{.BMC}}, username: {{$.User}}, password_file: {{$.Lab.Dir}}/bmc.pass{{if not $.Lab.Virtual}}, timeout: 2s, connect_timeout: {{$.Connect}}{{end}}}
{{- end}}
{{- if $.Lab.PDU}}
      - - script: {path: {{index $.Lab.Switch 0}}, args: [{{$.PDU}}, {{.Name}}], timeout: 2s}
{{- end}}{{end}}{{end}}
{{- end}}
groups:
  {{.Group}}:
    protection: {{.Lab.Protection}}
    priority: {db1: 200, db2: 100{{if $.Lab.Third}}, db3: 50{{end}}}
    instances:
      - {interface: {{.Link}}, vrid: {{.VRID}}, addresses: [{{.VIP}}/24], advert_interval: {{.Lab.Advert}}{{with .Lab.Instance}}, {{.}}{{end}}}
{{- if .Lab.IPv6}}
      - {interface: {{.Link}}, vrid: {{.VRID}}, addresses: ["{{.Local}}/64", "{{.VIP6}}/64"], advert_interval: {{.Lab.Advert}}}
{{- end}}
{{- with .Lab.Hook}}
    hooks: {promote: {{.}}, demote: {{.}}}
{{- end}}
{{- range .Lab.Group}}
    {{.}}
{{- end}}
{{- range .Extras}}
  {{.Name}}:
    protection: {{$.Lab.Protection}}
    priority: {db1: 200, db2: 100{{if $.Lab.Third}}, db3: 50{{end}}}
    instances:
      - {interface: {{.Link}}, vrid: {{.VRID}}, addresses: [{{.Joined}}], advert_interval: {{$.Lab.Advert}}}
{{- end}}
{{- with .Lab.Notify}}
notify:
{{.}}
{{- end}}
`))

func (solevip) configure(l *Lab) error {
	nodes, arbiters := l.clusters()
	certificates, err := l.certify(nodes, arbiters)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(l.ConfigFile(), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	pdu := append(l.Switch[1:len(l.Switch):len(l.Switch)], "pdu", "--dir", l.Dir)
	link := nodeLink
	if l.Simulated() {
		link = "lo" // it must exist, but is not changed
	}
	return solevipFile.Execute(f, map[string]any{
		"Cluster": clusterName, "Nodes": nodes, "Arbiters": arbiters, "TLS": l.tls(certificates), "Lab": l, "User": bmcUser, "PDU": strings.Join(pdu, ", "),
		"Connect": Connect, "Group": groupName, "Extras": l.extras(), "Link": link, "VRID": vrid, "VIP": VIP,
		"Local": VIPLocal, "VIP6": VIP6, "Port": l.port, "Webhooks": l.webhooks,
	})
}

// issue makes the certificates of a cluster, as its operator would.
func issue(dir, cluster string, nodes []Node) error {
	if _, err := cert.Init(dir, cluster); err != nil {
		return err
	}
	for _, n := range nodes {
		if _, err := cert.Issue(dir, n.Name); err != nil {
			return err
		}
	}
	return nil
}

// tls is where a file finds the certificates that are in a directory.
func (l *Lab) tls(dir string) string {
	return fmt.Sprintf(`{ca: %s, cert: "%s/{node}.crt", key: "%s/{node}.key"}`, l.path("pki", cert.AuthorityCert), dir, dir)
}

// ConfigFile is the one file that all machines share; remote arbiters have one of their own.
func (l *Lab) ConfigFile() string { return l.path("solevip.yaml") }

// RunDir is a machine's /run: its daemon's control socket and pid files. It goes with the power.
func (l *Lab) RunDir(node string) string { return filepath.Join(cmp.Or(l.RunRoot, l.Dir), node, "run") }

func (solevip) command(l *Lab, n Node) (argv, env []string) {
	if l.runsEtcd(n) {
		return l.etcdCommand(), nil
	}
	boot, _ := os.ReadFile(l.path(n.Name, "boot"))
	argv = []string{l.Binary, "run"}
	if l.Simulated() {
		argv = []string{l.Simnet, "--network", l.Dir, "--address", loopbackOf(n.Name).String()}
	}
	return append(argv, "-c", l.fileOf(n), "--node", n.Name,
		"--state-dir", l.path(n.Name, "state"), "--run-dir", l.RunDir(n.Name)), []string{"SOLEVIP_BOOT_ID=" + string(boot)}
}

type keepalived struct{}

// KeepalivedFile is the configuration of keepalived on a machine.
func (l *Lab) KeepalivedFile(node string) string { return l.path(node, "keepalived.conf") }

// keepalivedGlobal and keepalivedInstance make the VRRP setup that most people have. Version 3 where version 2 can't tell
// the interval.
const keepalivedGlobal = `global_defs {
    router_id %s
    vrrp_version %d
}
`

// keepalivedScripts is what tutorials have people write to make a database follow the address.
const keepalivedScripts = `    notify_master "%[1]s MASTER"
    notify_backup "%[1]s BACKUP"
    notify_fault "%[1]s FAULT"
}
`

func keepalivedInstance(name, link string, vrid, priority int, advert time.Duration, addresses string) string {
	return fmt.Sprintf(`vrrp_instance %s {
    state BACKUP
    interface %s
    virtual_router_id %d
    priority %d
    advert_int %g
    virtual_ipaddress {
        %s
    }
}
`, name, link, vrid, priority, advert.Seconds(), addresses)
}

func (keepalived) configure(l *Lab) error {
	version := 2
	if seconds := l.Advert.Seconds(); seconds != float64(int(seconds)) {
		version = 3
	}
	for _, n := range Nodes {
		text := fmt.Sprintf(keepalivedGlobal, n.Name, version) + keepalivedInstance(groupName, nodeLink, vrid, n.Priority, l.Advert, VIP.String()+"/32")
		if l.Hook != "" {
			text = "global_defs {\n    script_user root\n}\n" + strings.TrimSuffix(text, "}\n") + fmt.Sprintf(keepalivedScripts, l.Hook)
		}
		for _, x := range l.extras() {
			text += keepalivedInstance(x.Name, x.Link, x.VRID, n.Priority, l.Advert, strings.ReplaceAll(x.Joined(), ",", "\n        "))
		}
		if err := os.WriteFile(l.KeepalivedFile(n.Name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	return nil
}

func (keepalived) command(l *Lab, n Node) (argv, env []string) {
	if !n.Member {
		return nil, nil // VRRP has no arbiter
	}
	// Without -G each line goes to syslog, too, and without a syslog daemon to the console: a serial line, at times.
	return []string{"keepalived", "-n", "-l", "-G", "-D", "-P", "-f", l.KeepalivedFile(n.Name),
		"-p", filepath.Join(l.RunDir(n.Name), "keepalived.pid"), "-r", filepath.Join(l.RunDir(n.Name), "vrrp.pid")}, nil
}

package systemd

import (
	"fmt"
	"net/url"
	"os/exec"
	"strings"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
)

// startEtcd runs the README's three etcd members on arb, which gets their addresses. It returns the
// README's steps for them, in which arb is no node.
func (s *site) startEtcd() manual.Steps {
	need.Programs(s.t, "etcd", "openssl")
	flags := manual.Quoted(s.t, "README.md", "--etcd ")
	var hosts, peers []string
	for endpoint := range strings.SplitSeq(strings.Fields(flags)[1], ",") {
		u, err := url.Parse(endpoint)
		s.must(err)
		hosts, peers = append(hosts, u.Hostname()), append(peers, fmt.Sprintf("%s=http://%[1]s:2380", u.Hostname()))
	}

	supply := exec.Command("sh", "-ec", `cp "$(command -v etcd)" .
		openssl req -x509 -newkey ed25519 -nodes -subj /CN=etcd -addext "$0" -keyout etcd.key -out etcd.crt
		openssl req -x509 -newkey ed25519 -nodes -subj /CN=solevip -keyout client.key -out client.crt
		cat etcd.crt client.crt >trusted.crt`,
		"subjectAltName=IP:"+strings.Join(hosts, ",IP:"))
	supply.Dir, supply.Stderr = s.lab.Shared(), s.t.Output()
	s.must(supply.Run())
	for _, host := range hosts {
		s.run("arb", fmt.Sprintf(`ip address add %[1]s/24 dev eth0
			systemd-run /mnt/etcd --name %[1]s --data-dir /root/%[1]s --cert-file /mnt/etcd.crt --key-file /mnt/etcd.key \
				--client-cert-auth --trusted-ca-file /mnt/trusted.crt \
				--listen-client-urls https://%[1]s:2379 --advertise-client-urls https://%[1]s:2379 \
				--listen-peer-urls http://%[1]s:2380 --initial-advertise-peer-urls http://%[1]s:2380 --initial-cluster %[2]s`,
			host, strings.Join(peers, ",")))
	}
	s.run(nspawn.Client, "cp /mnt/etcd.crt /mnt/client.crt /mnt/client.key .")
	s.nodes = members
	return manual.README(s.t, "--arbiters arb=10.0.0.7", flags)
}

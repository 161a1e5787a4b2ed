package doctor

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

// kubeLink is where kube-proxy in IPVS mode puts the addresses of all services, on every node.
const kubeLink = "kube-ipvs0"

// Platform names what this kind of machine has that solevip doesn't work with.
func (m Machine) Platform(n Node) []Finding {
	var out []Finding
	for _, name := range n.links() {
		if m.link(name).InfiniBand {
			out = append(out, fault(Problem, problem.Unsupported, "interface "+name,
				"is IP over InfiniBand, which solevip doesn't support: a failover is not announced there, and the nftables guard doesn't stop ARP replies",
				"put the VIPs on an Ethernet interface"))
		}
	}
	if len(n.Virtual) == 0 || m.link(kubeLink).Index == 0 {
		return out
	}
	const remedy = "use a NodePort, or run kube-proxy in iptables or nftables mode"
	for _, v := range n.Virtual {
		if slices.Contains(m.on(v.Address), kubeLink) {
			return append(out, fault(Problem, problem.OtherManager, "program kube-proxy", fmt.Sprintf("puts %v on %s of every node, and solevip removes it again", v.Address, kubeLink), remedy))
		}
	}
	return append(out, fault(Warning, problem.OtherManager, "program kube-proxy", "runs in IPVS mode, in which a VIP must not be the external address of a service", "if one is, "+remedy))
}

package scaffold

import (
	"fmt"
	"strconv"
	"strings"
)

const vipIntro = "\nIf no address can move between a database's members, as in different subnets, answer none.\n\n"

func (s *setup) parseNodePort(text string) error {
	port, err := strconv.ParseUint(text, 10, 16)
	if s.nodePort = uint16(port); err != nil || port < 1024 {
		return fmt.Errorf("%q is not a port from 1024 to 65535", text)
	}
	return nil
}

// clientAdvice says how clients reach the node port.
func (s *setup) clientAdvice() string {
	var hosts []string
	for _, m := range s.Members {
		hosts = append(hosts, fmt.Sprintf("%s:%d", m.Name, s.nodePort))
	}
	url := map[string]string{
		"postgresql": "postgresql://%s/DATABASE?connect_timeout=2",
		"mariadb":    "jdbc:mariadb:sequential://%s/DATABASE?connectTimeout=2000",
		"mysql":      "jdbc:mysql://%s/DATABASE?connectTimeout=2000&failOverReadOnly=false&queriesBeforeRetrySource=0&secondsBeforeRetrySource=0",
	}[s.Database.Name]
	return fmt.Sprintf(`Clients must use port %d, which is open only on the primary. On port %d, an interrupted commit
can be acknowledged and then lost. Set up a load balancer as in docs/node-port.md, or list all members:

  %s

Open port %[1]d to the clients. A firewall on a member must also admit them to port %[2]d, because it
sees the translated port. The servers must listen on all addresses.

`, s.nodePort, s.Database.Port, fmt.Sprintf(url, strings.Join(hosts, ",")))
}

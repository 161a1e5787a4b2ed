package config

import (
	"strings"
	"testing"
	"time"
)

// bareFile has only the keys that a fenced group needs.
const bareFile = `
cluster:
  name: shop
  insecure: true
  nodes:
    a: {address: 10.0.0.1}
    b: {address: 10.0.0.2}
    c: {address: 10.0.0.3}
    d: {address: 10.0.0.4, role: arbiter}
  CLUSTER
fencing:
  a: {levels: [[{script: {path: /off}}]]}
  b: {levels: [[{agent: {name: fence_apc}}]]}
  c: {levels: [[{webhook: {url: "https://pdu/off", trust_ack: true}}]]}
groups:
  web:
    priority: {a: 3, b: 2, c: 1}
    instances: [{interface: eth0, vrid: 1, addresses: [10.0.0.100]}]
    GROUP
`

// parseBare adds keys to the cluster and the group of bareFile, and sections to its end.
func parseBare(t *testing.T, cluster, group, sections string) Config {
	t.Helper()
	text := strings.NewReplacer("CLUSTER", cluster, "GROUP", group).Replace(bareFile) + sections
	c, err := Parse("f", []byte(text), Options{})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestFencingIsSafeWithoutKeys(t *testing.T) {
	c := parseBare(t, "", "", "")
	script, agent, offOnly := c.Fencing[0], c.Fencing[1], c.Fencing[2]
	if c.Cluster.ReconnectGrace != 30*time.Second {
		t.Errorf("the grace is %v", c.Cluster.ReconnectGrace)
	}
	if !script.Levels[0][0].Script.OffMustSucceed {
		t.Error("a script's status is believed without a successful off")
	}
	if !script.ThenOn() || !agent.ThenOn() || offOnly.ThenOn() {
		t.Errorf("then is %s with a script, %s with an agent, and %s with a webhook that can only power off",
			script.Then, agent.Then, offOnly.Then)
	}
	if agent.Levels[0][0].Agent.MustStart {
		t.Error("an agent without the action on would be refused")
	}
}

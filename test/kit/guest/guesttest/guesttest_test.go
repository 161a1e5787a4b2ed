package guesttest_test

import (
	"errors"
	"os/exec"
	"testing"

	"github.com/solevip/solevip/test/kit/guest"
	"github.com/solevip/solevip/test/kit/guest/guesttest"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestGuestRunsCommands(t *testing.T) {
	tier.Long(t)
	m := guesttest.Start(t)
	const word = `it's "$one" word`
	out, err := m.RunWithInput(t.Context(), "cat; "+guest.Quote("echo", word)+"; echo no >&2; exit 3", "input ")
	exit, _ := errors.AsType[*guest.ExitError](err)
	if out != "input "+word+"\n" || exit == nil || *exit != (guest.ExitError{Code: 3, Stderr: "no\n"}) {
		t.Errorf("output %q, error %v", out, err)
	}
	if _, err := m.Run(t.Context(), "poweroff -f"); err == nil {
		t.Error("a command that lost its power succeeded")
	}
}

func TestGuestLoadsModulesOnDemand(t *testing.T) {
	tier.Long(t)
	if !guesttest.Inside(t, "ipvsadm", "tc") {
		return
	}
	const script = `ipvsadm -A --sctp-service 192.0.2.1:80 -s mh
		ip netns add other
		ip link add near type veth peer name far netns other
		ip netns exec other tc qdisc add dev far root netem delay 1ms
		ip link add link near name vlan7 type vlan id 7
		ip link add bond7 type bond
		ip link add tunnel7 type ipip remote 192.0.2.2`
	if out, err := exec.Command("sh", "-exc", script).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

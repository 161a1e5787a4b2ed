package reload

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/solevip/solevip/config"
)

// network answers by address and port, and is silent elsewhere. It is db1's view.
type network map[string]Answer

func (n network) Try(_ string, at netip.AddrPort) Answer { return n[at.String()] }

func (network) IsLocal(a netip.Addr) bool {
	return a.String() == "10.0.0.5" || a.String() == "10.0.0.15"
}

func TestAReloadTriesTheAddressesThatItChanges(t *testing.T) {
	const was, will = "10.0.0.6:7420", "10.0.0.16:7420"
	db2, port := []string{"10.0.0.6", "10.0.0.16"}, []string{"  nodes:", "  port: 7421\n  nodes:"}
	for name, tt := range map[string]struct {
		change           []string
		answers          network
		mistake, warning string
	}{
		"nothing changes, and nobody answers": {nil, nil, "", ""},
		"the node listens at both":            {db2, network{was: Greeted, will: Greeted}, "", ""},
		"the node has moved":                  {db2, network{will: Greeted}, "", ""},
		"the node is reloaded later":          {db2, network{was: Greeted, will: Closed}, "", "db2 doesn't listen at 10.0.0.16:7420 yet"},
		"the node is down":                    {db2, nil, "", "db2 responds neither at 10.0.0.16:7420 nor at 10.0.0.6:7420"},
		"a dead address":                      {db2, network{was: Greeted}, "nothing responds at 10.0.0.16:7420, and db2 still responds at 10.0.0.6:7420", ""},
		"a dead address, and no daemon":       {db2, network{was: Closed}, "nothing responds at 10.0.0.16:7420", ""},
		"another node's address":              {db2, network{was: Greeted, will: WrongPeer}, "a host other than db2 responds at 10.0.0.16:7420", ""},
		"this machine's second address":       {[]string{"10.0.0.5", "10.0.0.15"}, nil, "", ""},
		"an address that this machine lacks":  {[]string{"10.0.0.5", "10.0.0.51"}, nil, "10.0.0.51 isn't on this machine", ""},
		"a port that nobody has": {port, network{was: Greeted, "10.0.0.6:7421": Closed, "10.0.0.7:7421": Closed},
			"no other node listens at port 7421", "db2 doesn't listen"},
		"a port that one node has": {port, network{was: Greeted, "10.0.0.6:7421": Closed, "10.0.0.7:7421": Greeted}, "", "db2 doesn't listen"},
	} {
		t.Run(name, func(t *testing.T) {
			next := parse(t, strings.NewReplacer(tt.change...).Replace(runs))
			mistakes, warnings := TryAddresses("solevip.yaml", "db1", InForce{Known: true, Conf: parse(t, runs)}, next, tt.answers)
			says(t, "mistakes", mistakes, tt.mistake)
			says(t, "warnings", warnings, tt.warning)
		})
	}
}

func TestANewAddressForUnicastAdvertsIsWarnedOfWhereTheyDecide(t *testing.T) {
	for vrid, want := range map[string]string{"vrid: 50": "", "vrid: 52": "members with different configurations all become active"} {
		text := strings.Replace(runs, vrid, vrid+", unicast: true", 1)
		next := parse(t, strings.Replace(text, "10.0.0.5", "10.0.0.15", 1))
		_, warnings := TryAddresses("solevip.yaml", "db1", InForce{Known: true, Conf: parse(t, text)}, next, network{})
		says(t, vrid, warnings, want)
	}
}

func TestANewAddressAmongUnicastPeersIsWarnedOf(t *testing.T) {
	with := func(keys string) config.Config {
		return parse(t, strings.Replace(runs, "vrid: 52", "vrid: 52, unicast: true, "+keys, 1))
	}
	const split = "members with different configurations all become active"
	is := InForce{Known: true, Conf: with("unicast_peers: [10.0.0.5, 10.0.0.6]")}
	for keys, want := range map[string]string{
		"unicast_peers: [10.0.0.6, 10.0.0.5]":                "",
		"unicast_peers: [10.0.0.5, 10.0.0.6, 10.0.0.16]":     "",
		"unicast_addresses: {db1: 10.0.0.5, db2: 10.0.0.6}":  "",
		"unicast_peers: [10.0.0.5, 10.0.0.16]":               split,
		"unicast_addresses: {db1: 10.0.0.5, db2: 10.0.0.16}": split,
	} {
		_, warnings := TryAddresses("solevip.yaml", "db1", is, with(keys), network{})
		says(t, keys, warnings, want)
	}
}

func says(t *testing.T, what string, got config.Errors, want string) {
	t.Helper()
	if (len(got) == 0) != (want == "") || len(got) > 0 && !strings.Contains(got.Error(), want) {
		t.Errorf("%s: %v, want %q", what, got, want)
	}
}

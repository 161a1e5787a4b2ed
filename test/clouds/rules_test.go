package clouds_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

// The tests of this file are about the rules of single providers, and about the hook's arguments.

func onDB2(args string) *hook { return &hook{node: "db2", args: args} }

// refusesAtOnce wants a promote on db2 to fail before it has changed anything.
func (c *cloud) refusesAtOnce(args, words string) {
	c.t.Helper()
	c.changes = nil
	c.ends(onDB2("promote "+args), 1, words)
	c.wantUntouched()
}

func (c *cloud) wantPlace(address string, want place) {
	c.t.Helper()
	if got := c.at[entry{address: address}]; got != want {
		c.t.Errorf("%s is at %v, want %v", address, got, want)
	}
}

func TestMistakes(t *testing.T) {
	tier.Long(t)
	at(t, []provider{awsPrivate}, func(c *cloud) {
		c.refusesAtOnce("amazon db2=x", "unknown kind amazon")
		c.refusesAtOnce("aws db1=x db22=y", "add db2=TARGET")
		c.refusesAtOnce("aws db2=x 192.0.2.10 2001:db8::1", "2001:db8::1 is no IPv4 address")
		c.ends(onDB2("check aws db2=eni-db2"), 1, "list the group's addresses")
		c.refusesAtOnce("aws db2=eni-db2", "list the group's addresses")
		c.succeed(onDB2("demote aws db2=eni-db2"), onDB2("post aws db2=eni-db2"))
		c.write("db2/cloud.env", "\xff\xfeA\x00")
		c.refusesAtOnce("aws db2=x "+a, "UTF-16")
		c.must(os.Chmod(filepath.Join(c.dir, "db2/cloud.env"), 0o644))
		c.refusesAtOnce("aws db2=x "+a, "chmod 600")
		c.ends(c.ask("check", "db2", a), 0, "unknown")
	})
}

func TestSettingsAsNotepadSavesThem(t *testing.T) {
	tier.Long(t)
	at(t, []provider{hetzner}, func(c *cloud) {
		c.write("db2/cloud.env", "\ufeff"+strings.ReplaceAll(settings[strings.Index(settings, "HCLOUD"):], "\n", "\r\n"))
		c.succeed(c.promote("db2", a))
		c.wantOn("db2", a)
	})
}

func TestArgumentsSelectAddresses(t *testing.T) {
	tier.Long(t)
	at(t, []provider{awsPrivate}, func(c *cloud) {
		h := c.promote("db2", a, b)
		h.args += " " + b
		c.succeed(h)
		c.wantOn("db1", a)
		c.wantOn("db2", b)
	})
}

// Such an answer also comes from another account or region, so it is no reason to give a group up.
func TestAddressThatTheCloudDoesNotKnow(t *testing.T) {
	tier.Long(t)
	at(t, []provider{awsElastic, awsRoute, openStack, hetzner}, func(c *cloud) {
		for _, e := range c.entries(b) {
			delete(c.at, e)
		}
		c.ends(c.promote("db2", a, b), 1, map[string]string{
			"aws-eip": "no Elastic IP address", "aws-route": "no route table of vpc-1", "openstack": "no floating IP address", "hetzner": "no floating IP address",
		}[c.kind])
		c.wantUntouched()
		c.ends(c.ask("check", "db1", a, b), 0, "unknown")
	})
}

func TestAddressThatNoMachineHas(t *testing.T) {
	tier.Long(t)
	at(t, []provider{awsPrivate, awsElastic, azure, google, openStack, hetzner}, func(c *cloud) {
		c.at[entry{address: a}] = place{}
		c.ends(c.ask("check", "db2", a), 1, "doesn't send "+a)
		c.succeed(c.promote("db2", a))
		c.wantOn("db2", a)
	})
}

func TestAWSWithoutPermissionToDescribeInterfaces(t *testing.T) {
	tier.Long(t)
	at(t, []provider{awsPrivate, awsElastic}, func(c *cloud) {
		c.throttle(func(r *http.Request) bool { return r.FormValue("Action") == "DescribeNetworkInterfaces" })
		c.succeed(onDB2("promote " + c.kind + " db2=eni-db2 " + a))
		c.wantPlace(a, place{"db2", map[string]string{"aws-eip": "10.0.2.1"}[c.kind]})
		if c.privates {
			c.refusesAtOnce("aws-eip db2=eni-db2 "+b, throttled.code)
		}
	})
}

func TestAWSInterfaceIsFull(t *testing.T) {
	tier.Long(t)
	at(t, []provider{awsPrivate}, func(c *cloud) {
		c.machines["db2"].room = 1
		c.refusesAtOnce("aws db2=eni-db2 "+a+" "+b, "PrivateIpAddressLimitExceeded")
	})
}

func TestAWSPermitsOnlyTheFirstWrite(t *testing.T) {
	tier.Long(t)
	at(t, []provider{awsElastic, awsRoute}, func(c *cloud) {
		c.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			denied := r.FormValue("AllocationId") == "eipalloc-"+b || r.FormValue("RouteTableId") == "rtb-2"
			if denied {
				c.reply(w, forbidden)
			}
			return denied
		}
		c.refusesAtOnce(c.args(a, b)+" "+a+" "+b, forbidden.code)
	})
}

func TestAWSInterfaceWouldDropRoutedPackets(t *testing.T) {
	tier.Long(t)
	at(t, []provider{awsRoute}, func(c *cloud) {
		c.machines["db2"].filters = true
		c.refusesAtOnce(c.args()+" "+a, "source/destination check")
	})
}

func TestOneAddressForEachPrivateAddress(t *testing.T) {
	tier.Long(t)
	at(t, []provider{awsElastic, openStack}, func(c *cloud) {
		db2, own := c.kind+" db2="+c.target+"db2", "192.0.2.200"
		c.at[entry{address: own}] = place{"db2", "10.0.2.1"}
		c.refusesAtOnce(db2+" "+a, a+" and "+own+" can't share")
		c.refusesAtOnce(db2+"+10.0.2.2+10.0.2.1 "+a+" "+b, b+" and "+own+" can't share")
		c.refusesAtOnce(db2+"+10.0.2.2+10.0.2.30 "+a+" "+b, "has no private address 10.0.2.30")
		c.refusesAtOnce(db2+"+10.0.2.2+10.0.2.2 "+a+" "+b, "a private address of its own")
		c.refusesAtOnce(db2+"+10.0.2.2 "+a+" "+b, "a private address of its own")

		c.t.Log("an address follows its private address on the same machine")
		c.succeed(onDB2("promote " + db2 + "+10.0.2.5 " + a))
		c.succeed(onDB2("promote " + db2 + "+10.0.2.2 " + a))
		c.wantOn("db2", a)
		c.wantPlace(own, place{"db2", "10.0.2.1"})

		c.t.Log("without a private address in the arguments, one address gets the primary one")
		c.reset()
		c.machines["db2"].own = c.machines["db2"].own[:1]
		c.refusesAtOnce(db2+" "+a+" "+b, "its own")
		first, second := onDB2("promote "+db2+" "+a), onDB2("promote "+db2+" "+b).after(readTime/2)
		c.run(first, second)
		if first.code != 0 || second.code != 1 {
			c.t.Errorf("exit statuses %d and %d:\n%s%s", first.code, second.code, &first.out, &second.out)
		}
		c.wantPlace(a, place{"db2", "10.0.2.1"})
		c.wantOn("db1", b)
	})
}

func TestOpenStackAddressesOfTwoNetworksShareAFixedAddress(t *testing.T) {
	tier.Long(t)
	at(t, []provider{openStack}, func(c *cloud) {
		const other = "198.51.100.7"
		c.at[entry{address: other}] = place{}
		c.machines["db2"].own = c.machines["db2"].own[:1]
		c.succeed(onDB2("promote openstack db2=id-of-db2 " + a + " " + other))
		c.wantPlace(a, place{"db2", "10.0.2.1"})
		c.wantPlace(other, place{"db2", "10.0.2.1"})
	})
}

func TestHetznerServerByIdOrName(t *testing.T) {
	tier.Long(t)
	at(t, []provider{hetzner}, func(c *cloud) {
		c.succeed(onDB2("promote hetzner db1=1 db2=2 " + a))
		c.wantOn("db2", a)
		c.throttle(func(r *http.Request) bool { return r.URL.Path == "/servers" && r.FormValue("name") == "" })
		c.ends(c.ask("compare", "db2", a), 0, "") // hcloud shows ids in place of names
	})
}

func TestWhatAzureAndGoogleWouldRefuse(t *testing.T) {
	tier.Long(t)
	at(t, []provider{azure, google}, func(c *cloud) {
		c.refusesAtOnce(c.args()+" "+a+" 10.0.1.1", "primary address")

		c.machines["db2"].subnet = "other"
		c.refusesAtOnce(c.args()+" "+a, "not in the subnet")

		c.reset()
		for i := range map[string]int{"azure": 254, "gcp": 149}[c.kind] {
			c.at[entry{address: fmt.Sprint("10.9.0.", i)}] = place{machine: "db2"}
		}
		c.refusesAtOnce(c.args()+" "+a+" "+b, "no room")
		c.succeed(c.promote("db2", a))
		c.wantOn("db2", a)
	})
}

func TestDeletedMember(t *testing.T) {
	tier.Long(t)
	at(t, []provider{azure, google}, func(c *cloud) {
		c.succeed(onDB2("promote " + c.kind + " db0=" + c.target + "deleted" + strings.TrimPrefix(c.args(), c.kind) + " " + a))
		c.wantOn("db2", a)
	})
}

func TestGoogleKeepsRanges(t *testing.T) {
	tier.Long(t)
	at(t, []provider{google}, func(c *cloud) {
		c.at[entry{address: "10.8.0.0/24"}] = place{"db2", "pods"}
		c.at[entry{address: a}], c.at[entry{address: b}] = place{"db1", "old"}, place{}
		c.write("db2/cloud.env", settings+"GCP_RANGE=vips")
		c.succeed(c.promote("db2", a, b))
		c.wantPlace("10.8.0.0/24", place{"db2", "pods"})
		c.wantPlace(a, place{"db2", "old"})
		c.wantPlace(b, place{"db2", "vips"})
	})
}

func TestAzureWithoutSecurityGroupsAndAnOlderCommand(t *testing.T) {
	tier.Long(t)
	at(t, []provider{azure}, func(c *cloud) {
		c.machines["db2"].groups = nil
		c.succeed(c.promote("db2", a))
		c.wantOn("db2", a)
		c.intercept = func(w http.ResponseWriter, _ *http.Request) bool {
			c.reply(w, []object{{"name": "own", "primary": true, "privateIpAddress": "10.0.2.1"}, {"name": "vip", "privateIpAddress": a}})
			return true
		}
		c.ends(c.ask("compare", "db2", a), 0, "")
	})
}

func TestAzureConfigurationWhoseCreationFailed(t *testing.T) {
	tier.Long(t)
	at(t, []provider{azure}, func(c *cloud) {
		c.put("db2", a)
		written := 0
		c.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			if writes(r) {
				written++
			}
			if written > 0 {
				return false
			}
			configs := ipConfigs(c, "db2")
			configs[1].State = "Failed"
			c.reply(w, configs)
			return true
		}
		c.ends(c.ask("compare", "db2", a), 0, "")
		c.succeed(onDB2("promote azure db2=g/db2 " + a))
		if written == 0 {
			c.t.Error("the NIC was not written again")
		}
		c.wantOn("db2", a)
	})
}

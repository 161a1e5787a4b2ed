package clouds_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

var (
	awsPrivate = provider{kind: "aws", command: "aws", target: "eni-", serve: serveEC2}
	awsElastic = provider{kind: "aws-eip", command: "aws", target: "eni-", privates: true, serve: serveEC2}
	awsRoute   = provider{kind: "aws-route", command: "aws", target: "eni-", tables: []string{"rtb-1", "rtb-2"}, serve: serveEC2}
	azure      = provider{kind: "azure", command: "az", target: "g/", serve: serveAzure}
	google     = provider{kind: "gcp", command: "gcloud", target: "z/", serve: serveGoogle}
	openStack  = provider{kind: "openstack", command: "openstack", target: "port-", privates: true, serve: serveNeutron}
	hetzner    = provider{kind: "hetzner", command: "hcloud", serve: serveHetzner}

	providers = []provider{awsPrivate, awsElastic, awsRoute, azure, google, openStack, hetzner}
)

type object = map[string]any

// refusal is an API's error.
type refusal struct {
	status int
	code   string
}

var (
	notFound  = refusal{http.StatusNotFound, "NotFound"}
	forbidden = refusal{http.StatusForbidden, "UnauthorizedOperation"}
	overQuota = refusal{http.StatusBadRequest, "QuotaExceeded"}
	throttled = refusal{http.StatusTooManyRequests, "RequestLimitExceeded"}
)

func invalid(code string) refusal { return refusal{http.StatusBadRequest, code} }

// reply sends an answer or a refusal in the provider's form.
func (c *cloud) reply(w http.ResponseWriter, answer any) {
	no, refused := answer.(refusal)
	if refused {
		w.WriteHeader(no.status)
		answer = object{"error": object{"code": no.code, "message": no.code}}
	}
	switch {
	case c.command != "aws":
		json.NewEncoder(w).Encode(answer)
	case refused:
		fmt.Fprintf(w, "<Response><Errors><Error><Code>%s</Code><Message>no</Message></Error></Errors></Response>", no.code)
	default:
		fmt.Fprintf(w, "<Response>%s</Response>", answer)
	}
}

func (c *cloud) handle(pattern string, answer func(*http.Request) any) {
	c.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { c.reply(w, answer(r)) })
}

// handleMachine is handle for a path with the {name} of a machine.
func (c *cloud) handleMachine(pattern string, answer func(r *http.Request, name string, m *machine) any) {
	c.handle(pattern, func(r *http.Request) any {
		name := strings.TrimPrefix(r.PathValue("name"), c.target)
		switch m := c.machines[name]; {
		case m == nil:
			return notFound
		case m.readOnly && writes(r):
			return forbidden
		default:
			return answer(r, name, m)
		}
	})
}

func decode[T any](c *cloud, r *http.Request) (v T) {
	if err := json.NewDecoder(r.Body).Decode(&v); err != nil {
		c.t.Error(err)
	}
	return v
}

// serveEC2 follows the descriptions of these actions in EC2's API reference.
func serveEC2(c *cloud) {
	c.handle("POST /", func(r *http.Request) any {
		v := r.FormValue
		name := strings.TrimPrefix(cmp.Or(v("NetworkInterfaceId"), v("NetworkInterfaceId.1")), "eni-")
		m := c.machines[name]
		switch action := v("Action"); {
		case action == "DescribeAddresses":
			return describeAddresses(c)
		case action == "DescribeRouteTables" && v("Filter.1.Value.1") == "vpc-1":
			return describeRouteTables(c, strings.TrimSuffix(v("Filter.2.Value.1"), "/32"))
		case m == nil:
			return invalid("InvalidNetworkInterfaceID.NotFound")
		case action == "DescribeNetworkInterfaces":
			return describeInterface(c, name, m)
		case m.readOnly:
			return forbidden
		case v("DryRun") == "true" && action != "AssignPrivateIpAddresses":
			return refusal{http.StatusPreconditionFailed, "DryRunOperation"}
		case action == "AssignPrivateIpAddresses":
			return assignPrivateAddresses(c, v, name, m)
		case action == "AssociateAddress":
			return associateAddress(c, v, name, m)
		case action == "ReplaceRoute":
			e := entry{strings.TrimSuffix(v("DestinationCidrBlock"), "/32"), v("RouteTableId")}
			if _, exists := c.at[e]; !exists {
				return invalid("InvalidRoute.NotFound")
			}
			if c.refuses(e.address, name) {
				return overQuota
			}
			c.change(e, place{machine: name})
			return ""
		}
		return invalid("InvalidAction")
	})
}

func describeInterface(c *cloud, name string, m *machine) string {
	own, items := slices.Clone(m.own), ""
	for _, e := range c.on(name) {
		if c.kind == "aws" {
			own = append(own, e.address)
		}
	}
	for i, address := range own {
		items += fmt.Sprintf("<item><privateIpAddress>%s</privateIpAddress><primary>%t</primary></item>", address, i == 0)
	}
	return fmt.Sprintf("<networkInterfaceSet><item><vpcId>vpc-1</vpcId><sourceDestCheck>%t</sourceDestCheck>"+
		"<privateIpAddressesSet>%s</privateIpAddressesSet></item></networkInterfaceSet>", m.filters, items)
}

func describeAddresses(c *cloud) string {
	items := ""
	for _, e := range c.sorted() {
		items += fmt.Sprintf("<item><publicIp>%s</publicIp><allocationId>eipalloc-%[1]s</allocationId>", e.address)
		if at := c.at[e]; at.machine != "" {
			items += fmt.Sprintf("<networkInterfaceId>eni-%s</networkInterfaceId><privateIpAddress>%s</privateIpAddress>", at.machine, at.detail)
		}
		items += "</item>"
	}
	return "<addressesSet>" + items + "</addressesSet>"
}

// describeRouteTables selects tables by the address, and lists all of their routes.
func describeRouteTables(c *cloud, address string) string {
	tables := ""
	for _, table := range c.tables {
		if _, exists := c.at[entry{address, table}]; !exists {
			continue
		}
		routes := "<item><destinationCidrBlock>10.0.0.0/16</destinationCidrBlock><gatewayId>local</gatewayId></item>"
		for _, e := range c.sorted() {
			if e.table == table {
				routes += fmt.Sprintf("<item><destinationCidrBlock>%s/32</destinationCidrBlock><networkInterfaceId>eni-%s</networkInterfaceId></item>", e.address, c.at[e].machine)
			}
		}
		tables += fmt.Sprintf("<item><routeTableId>%s</routeTableId><routeSet>%s</routeSet></item>", table, routes)
	}
	return "<routeTableSet>" + tables + "</routeTableSet>"
}

func assignPrivateAddresses(c *cloud, v func(string) string, name string, m *machine) any {
	var arriving []entry
	for i := 1; v(fmt.Sprint("PrivateIpAddress.", i)) != ""; i++ {
		e := entry{address: v(fmt.Sprint("PrivateIpAddress.", i))}
		switch from := c.at[e].machine; {
		case from == name:
			continue
		case from != "" && (v("AllowReassignment") != "true" || c.machines[from].subnet != m.subnet):
			return invalid("InvalidParameterValue")
		case c.refuses(e.address, name):
			return overQuota
		}
		arriving = append(arriving, e)
	}
	if m.room > 0 && len(c.on(name))+len(arriving) > m.room {
		return invalid("PrivateIpAddressLimitExceeded")
	}
	for _, e := range arriving {
		c.change(e, place{machine: name})
	}
	return ""
}

// associateAddress disassociates the Elastic IP address that the private address had.
func associateAddress(c *cloud, v func(string) string, name string, m *machine) any {
	e, to := entry{address: strings.TrimPrefix(v("AllocationId"), "eipalloc-")}, place{name, cmp.Or(v("PrivateIpAddress"), m.own[0])}
	if _, exists := c.at[e]; !exists || !slices.Contains(m.own, to.detail) {
		return invalid("InvalidParameterValue")
	}
	if c.refuses(e.address, name) {
		return overQuota
	}
	for _, other := range c.on(name) {
		if other != e && c.at[other] == to {
			c.change(other, place{})
		}
	}
	c.change(e, to)
	return ""
}

// replaceList gives a machine these addresses, with their details, and no others. Azure and Google
// refuse an address that another machine has, or that is of another subnet.
func replaceList(c *cloud, name string, list map[string]string, limit int) (no refusal) {
	for address := range list {
		switch from := c.at[entry{address: address}].machine; {
		case from == name:
		case from != "" || slices.Contains(c.machines["db1"].own, address) || slices.Contains(c.machines["db2"].own, address):
			return invalid("AddressInUse")
		case c.machines[name].subnet != "main":
			return invalid("AddressNotInSubnet")
		case c.refuses(address, name):
			return overQuota
		}
	}
	if len(list) > limit {
		return invalid("LimitExceeded")
	}
	for _, e := range c.on(name) {
		if _, stays := list[e.address]; !stays {
			c.change(e, place{})
		}
	}
	for address, detail := range list {
		c.change(entry{address: address}, place{name, detail})
	}
	return refusal{}
}

type azureID struct {
	ID string `json:"id"`
}

type ipConfig struct {
	Name    string    `json:"name"`
	Address string    `json:"privateIPAddress"`
	Primary bool      `json:"primary"`
	State   string    `json:"provisioningState"`
	Subnet  azureID   `json:"subnet"`
	Groups  []azureID `json:"applicationSecurityGroups,omitempty"`
}

func ipConfigs(c *cloud, name string) []ipConfig {
	m := c.machines[name]
	config := ipConfig{Name: "own", Address: m.own[0], Primary: true, State: "Succeeded", Subnet: azureID{"/subnets/" + m.subnet}}
	if name == "db1" {
		config.Subnet.ID = strings.ToUpper(config.Subnet.ID) // Azure's ids come in any case
	}
	for _, group := range m.groups {
		config.Groups = append(config.Groups, azureID{group})
	}
	all := []ipConfig{config}
	for _, e := range c.on(name) {
		config.Name, config.Address, config.Primary = cmp.Or(c.at[e].detail, "vip-"+e.address), e.address, false
		all = append(all, config)
	}
	return all
}

// serveAzure has a NIC as the list of its IP configurations. The last write wins.
func serveAzure(c *cloud) {
	c.handleMachine("GET /g/networkInterfaces/{name}", func(_ *http.Request, name string, _ *machine) any { return ipConfigs(c, name) })
	c.handleMachine("PUT /g/networkInterfaces/{name}", func(r *http.Request, name string, _ *machine) any {
		configs, list := decode[[]ipConfig](c, r), map[string]string{}
		if len(configs) == 0 || !configs[0].Primary {
			return invalid("IpConfigDeleteNotSupported")
		}
		for _, config := range configs[1:] {
			if !slices.Equal(config.Groups, configs[0].Groups) {
				return invalid("AllIpConfigurationsOnANicMustBelongToTheSameApplicationSecurityGroups")
			}
			if _, twice := list[config.Address]; twice {
				return invalid("AddressInUse")
			}
			list[config.Address] = config.Name
			if config.Name == "vip-"+config.Address {
				list[config.Address] = ""
			}
		}
		if no := replaceList(c, name, list, 255); no.status != 0 {
			return no
		}
		return object{}
	})
}

type alias struct {
	CIDR  string `json:"ipCidrRange"`
	Range string `json:"subnetworkRangeName,omitempty"`
}

// serveGoogle replaces all aliases at an update, which may not both add and remove, and which needs
// the interface's fingerprint.
func serveGoogle(c *cloud) {
	const zone = "/compute/v1/projects/p/zones/z"
	done := func(r *http.Request) any {
		return object{"name": "op", "status": "DONE", "selfLink": "http://" + r.Host + zone + "/operations/op", "targetLink": "http://" + r.Host + zone + "/instances/db2"}
	}
	fingerprint := func(m *machine) string { return fmt.Sprintf("%04d", m.version) }
	c.handle(zone+"/operations/", done)
	c.handleMachine("GET "+zone+"/instances/{name}", func(_ *http.Request, name string, m *machine) any {
		nic := object{"name": "nic0", "networkIP": m.own[0], "subnetwork": "subnetworks/" + m.subnet, "fingerprint": fingerprint(m)}
		var aliases []alias
		for _, e := range c.on(name) {
			if !strings.Contains(e.address, "/") {
				aliases = append(aliases, alias{e.address + "/32", c.at[e].detail})
			} else {
				aliases = append(aliases, alias{e.address, c.at[e].detail})
			}
			nic["aliasIpRanges"] = aliases
		}
		return object{"name": name, "networkInterfaces": []object{nic}}
	})
	c.handleMachine("PATCH "+zone+"/instances/{name}/updateNetworkInterface", func(r *http.Request, name string, m *machine) any {
		nic := decode[struct {
			AliasIPRanges []alias
			Fingerprint   string
		}](c, r)
		if nic.Fingerprint != fingerprint(m) {
			return refusal{http.StatusPreconditionFailed, "InvalidFingerprint"}
		}
		list, kept := map[string]string{}, 0
		for _, a := range nic.AliasIPRanges {
			address := strings.TrimSuffix(a.CIDR, "/32")
			list[address] = a.Range
			if c.at[entry{address: address}] == (place{name, a.Range}) {
				kept++
			}
		}
		adds, removes := kept < len(list), kept < len(c.on(name))
		if adds && removes {
			return invalid("CannotAddAndRemoveAliases")
		}
		if no := replaceList(c, name, list, 150); no.status != 0 {
			return no
		}
		if adds || removes {
			m.version++
		}
		return done(r)
	})
}

// serveNeutron follows Neutron's l3_db.py. The external network of an address is its first byte.
func serveNeutron(c *cloud) {
	network := func(e entry) string { return "net-" + strings.Split(e.address, ".")[0] }
	floating := func(e entry) object {
		ip := object{"id": "fip-" + e.address, "floating_ip_address": e.address, "floating_network_id": network(e)}
		if at := c.at[e]; at.machine != "" {
			ip["port_id"], ip["fixed_ip_address"] = "id-of-"+at.machine, at.detail
		}
		return ip
	}
	c.handle("GET /{$}", func(r *http.Request) any {
		return object{"versions": []object{{"id": "v2.0", "status": "CURRENT", "links": []object{{"rel": "self", "href": "http://" + r.Host + "/v2.0/"}}}}}
	})
	c.handle("GET /v2.0/floatingips", func(*http.Request) any {
		all := []object{}
		for _, e := range c.sorted() {
			all = append(all, floating(e))
		}
		return object{"floatingips": all}
	})
	c.handle("GET /v2.0/floatingips/{id}", func(*http.Request) any { return notFound }) // the command tries an address as an id first
	// A port is found by its id, or by its name.
	c.handle("GET /v2.0/ports/{port}", func(r *http.Request) any {
		name := strings.TrimPrefix(strings.TrimPrefix(r.PathValue("port"), "port-"), "id-of-")
		if c.machines[name] == nil {
			return notFound
		}
		var fixed []object
		for _, address := range c.machines[name].own {
			fixed = append(fixed, object{"ip_address": address, "subnet_id": "main"})
		}
		return object{"port": object{"id": "id-of-" + name, "fixed_ips": fixed}}
	})
	c.handle("PUT /v2.0/floatingips/{id}", func(r *http.Request) any {
		want, e := decode[map[string]map[string]string](c, r)["floatingip"], entry{address: strings.TrimPrefix(r.PathValue("id"), "fip-")}
		name := strings.TrimPrefix(want["port_id"], "id-of-")
		m := c.machines[name]
		to := place{name, cmp.Or(want["fixed_ip_address"], m.own[0])}
		switch {
		case m.readOnly:
			return forbidden
		case want["fixed_ip_address"] == "" && len(m.own) > 1:
			return invalid("PortHasMultipleFixedIPv4Addresses")
		case !slices.Contains(m.own, to.detail):
			return invalid("PortDoesNotHaveFixedIP")
		case slices.ContainsFunc(c.on(name), func(o entry) bool { return o != e && c.at[o] == to && network(o) == network(e) }):
			return refusal{http.StatusConflict, "FloatingIPPortAlreadyAssociated"}
		case c.refuses(e.address, name):
			return overQuota
		}
		c.change(e, to)
		return object{"floatingip": floating(e)}
	})
}

// serveHetzner assigns an address by an action, which may fail after it was accepted.
func serveHetzner(c *cloud) {
	servers := []object{{"id": 1, "name": "db1"}, {"id": 2, "name": "db2"}}
	floating := func(i int) object {
		e := c.sorted()[i-1]
		ip := object{"id": i, "ip": e.address, "type": "ipv4", "home_location": object{"name": "fsn1"}}
		if at := c.at[e].machine; at != "" {
			ip["server"] = at[2] - '0'
		}
		return ip
	}
	id := func(r *http.Request) (n int) {
		fmt.Sscan(cmp.Or(r.PathValue("id"), r.FormValue("id")), &n)
		return n
	}
	c.handle("GET /servers", func(r *http.Request) any {
		name := r.FormValue("name")
		return object{"servers": slices.DeleteFunc(slices.Clone(servers), func(s object) bool { return name != "" && s["name"] != name })}
	})
	c.handle("GET /servers/{id}", func(r *http.Request) any { return object{"server": servers[id(r)-1]} })
	c.handle("GET /floating_ips", func(*http.Request) any {
		var all []object
		for i := range len(c.at) {
			all = append(all, floating(i+1))
		}
		return object{"floating_ips": all}
	})
	c.handle("GET /floating_ips/{id}", func(r *http.Request) any { return object{"floating_ip": floating(id(r))} })
	var actions []object
	c.handle("POST /floating_ips/{id}/actions/assign", func(r *http.Request) any {
		e, name := c.sorted()[id(r)-1], fmt.Sprint("db", decode[struct{ Server int }](c, r).Server)
		action := object{"id": len(actions) + 1, "status": "success"}
		switch {
		case c.machines[name].readOnly:
			return forbidden
		case c.refuses(e.address, name):
			action["status"], action["error"] = "error", object{"code": "action_failed", "message": overQuota.code}
		default:
			c.change(e, place{machine: name})
		}
		actions = append(actions, action)
		return object{"action": object{"id": action["id"], "status": "running"}}
	})
	for _, path := range []string{"GET /actions", "GET /actions/{id}"} {
		c.handle(path, func(r *http.Request) any {
			return object{"action": actions[id(r)-1], "actions": actions[id(r)-1 : id(r)]}
		})
	}
}

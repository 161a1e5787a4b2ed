//go:build linux

package clouds_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

var gcloud = flag.String("gcloud", "", "path of Google's command")

func decode[T any](t *testing.T, r io.Reader) (v T) {
	if err := json.NewDecoder(r).Decode(&v); err != nil {
		t.Error(err)
	}
	return v
}

func TestAWS(t *testing.T) {
	c := newCloud(t, "/usr/bin/aws")
	c.command("aws", "/usr/bin/aws --endpoint-url "+c.url)
	c.settings("AWS_DEFAULT_REGION=eu-west-1", "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=key", "AWS_EC2_METADATA_DISABLED=true")
	c.HandleFunc("POST /", func(w http.ResponseWriter, r *http.Request) {
		v, body := r.FormValue, ""
		switch action, to := v("Action"), v("NetworkInterfaceId"); {
		case action == "AssignPrivateIpAddresses" && v("AllowReassignment") == "true":
			c.changed(v("PrivateIpAddress.1"), to)
		case action == "DescribeAddresses" && v("PublicIp.1") == "192.0.2.10":
			body = "<addressesSet><item><allocationId>eipalloc-7</allocationId></item></addressesSet>"
		case action == "AssociateAddress" && v("AllowReassociation") == "true":
			c.changed(v("AllocationId"), to)
		case action == "DescribeNetworkInterfaces":
			body = "<networkInterfaceSet><item><vpcId>vpc-1</vpcId></item></networkInterfaceSet>"
		case action == "DescribeRouteTables" && v("Filter.1.Value.1") == "vpc-1" && v("Filter.2.Value.1") == "192.0.2.10/32":
			body = "<routeTableSet><item><routeTableId>rtb-1</routeTableId></item><item><routeTableId>rtb-2</routeTableId></item></routeTableSet>"
		case action == "DescribeRouteTables":
			body = "<routeTableSet/>"
		case action == "ReplaceRoute":
			c.changed(v("RouteTableId"), v("DestinationCidrBlock"), to)
		default:
			w.WriteHeader(http.StatusBadRequest)
			body = "<Errors><Error><Code>InvalidParameterValue</Code><Message>no</Message></Error></Errors>"
		}
		fmt.Fprintf(w, "<Response>%s</Response>", body)
	})
	c.moves("aws db1=eni-1 db2=eni-2", "192.0.2.10 eni-2")
	c.moves("aws-eip db1=eni-1 db2=eni-2", "eipalloc-7 eni-2")
	c.moves("aws-route db1=eni-1 db2=eni-2", "rtb-1 192.0.2.10/32 eni-2; rtb-2 192.0.2.10/32 eni-2")
	c.refuses("aws-eip db2=eni-2 192.0.2.99", "InvalidParameterValue")
	c.refuses("aws-route db2=eni-2 192.0.2.99", "no route table of vpc-1")
}

func TestHetzner(t *testing.T) {
	c := newCloud(t, "/usr/bin/hcloud")
	c.settings("\ufeffHCLOUD_ENDPOINT="+c.url+"\r", "HCLOUD_TOKEN="+strings.Repeat("t", 64)+"\r") // as Notepad saves it
	const ours = `{"id": 7, "ip": "192.0.2.10", "type": "ipv4"}`
	c.answer("GET /floating_ips", `{"floating_ips": [{"id": 6, "ip": "192.0.2.100", "type": "ipv4"}, `+ours+`]}`)
	c.answer("GET /floating_ips/7", `{"floating_ip": `+ours+`}`)
	c.answer("GET /servers/2", `{"server": {"id": 2}}`)
	c.answer("GET /servers/3", `{"server": {"id": 3}}`)
	var action string
	c.HandleFunc("POST /floating_ips/7/actions/assign", func(w http.ResponseWriter, r *http.Request) {
		action = `{"id": 1, "status": "error", "error": {"code": "action_failed", "message": "it failed later"}}`
		if decode[struct{ Server int }](t, r.Body).Server == 2 {
			action = `{"id": 1, "status": "success"}`
			c.changed("7 to 2")
		}
		fmt.Fprint(w, `{"action": {"id": 1, "status": "running"}}`)
	})
	for _, path := range []string{"/actions", "/actions/1"} {
		c.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"action": %s, "actions": [%[1]s]}`, action)
		})
	}
	c.moves("hetzner db1=1 db2=2", "7 to 2")
	c.refuses("hetzner db2=3", "it failed later")
	c.refuses("hetzner db2=2 192.0.2.1", "no floating IP address")
}

func TestOpenStack(t *testing.T) {
	c := newCloud(t, "/usr/bin/openstack")
	c.settings("OS_AUTH_TYPE=none", "OS_ENDPOINT="+c.url)
	const ours = `{"id": "fip-7", "floating_ip_address": "192.0.2.10", "port_id": "port-1"}`
	c.answer("GET /{$}", `{"versions": [{"id": "v2.0", "status": "CURRENT", "links": [{"rel": "self", "href": "`+c.url+`/v2.0/"}]}]}`)
	c.answer("GET /v2.0/floatingips", `{"floatingips": [`+ours+`]}`)
	c.answer("GET /v2.0/ports/port-2", `{"port": {"id": "port-2"}}`)
	c.HandleFunc("PUT /v2.0/floatingips/fip-7", func(w http.ResponseWriter, r *http.Request) {
		c.changed("fip-7", decode[map[string]map[string]string](t, r.Body)["floatingip"]["port_id"])
		fmt.Fprint(w, `{"floatingip": `+ours+`}`)
	})
	c.moves("openstack db1=port-1 db2=port-2", "fip-7 port-2")
	c.refuses("openstack db2=port-2 192.0.2.99", "192.0.2.99")
}

func TestGoogle(t *testing.T) {
	c := newCloud(t, *gcloud)
	c.command("gcloud", *gcloud)
	c.settings("CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE="+c.url+"/compute/v1/", "CLOUDSDK_CORE_PROJECT=p", "CLOUDSDK_AUTH_DISABLE_CREDENTIALS=true",
		"CLOUDSDK_CORE_CHECK_GCE_METADATA=false", "GCE_METADATA_ROOT="+strings.TrimPrefix(c.url, "http://"), "GCE_METADATA_HOST=$GCE_METADATA_ROOT",
		"CLOUDSDK_CORE_DISABLE_USAGE_REPORTING=true", "CLOUDSDK_COMPONENT_MANAGER_DISABLE_UPDATE_CHECK=true")
	const zone = "/compute/v1/projects/p/zones/z"
	done := `{"name": "op", "status": "DONE", "selfLink": "` + c.url + zone + `/operations/op", "targetLink": "` + c.url + zone + `/instances/b"}`
	c.answer(zone+"/operations/", done)
	for name, aliases := range map[string][]map[string]string{
		"a": {{"ipCidrRange": "192.0.2.10/32"}},
		"b": {{"ipCidrRange": "10.8.0.0/24", "subnetworkRangeName": "pods"}},
	} {
		c.HandleFunc("GET "+zone+"/instances/"+name, func(w http.ResponseWriter, _ *http.Request) {
			json.NewEncoder(w).Encode(map[string]any{"name": name, "networkInterfaces": []any{map[string]any{"name": "nic0", "aliasIpRanges": aliases}}})
		})
		c.HandleFunc("PATCH "+zone+"/instances/"+name+"/updateNetworkInterface", func(w http.ResponseWriter, r *http.Request) {
			aliases = decode[struct{ AliasIPRanges []map[string]string }](t, r.Body).AliasIPRanges
			words := []string{name}
			for _, a := range aliases {
				words = append(words, a["subnetworkRangeName"]+":"+a["ipCidrRange"])
			}
			c.changed(words...)
			fmt.Fprint(w, done)
		})
	}
	c.refuses("gcp db1=z/a db2=z/misspelt", "404")
	c.moves("gcp db0=z/deleted db1=z/a db2=z/b", "a; b pods:10.8.0.0/24 :192.0.2.10/32")
	c.moves("gcp db1=z/a db2=z/b", "")
	c.moves("gcp db1=z/b db2=z/a", "b pods:10.8.0.0/24; a :192.0.2.10/32")
}

func TestAzure(t *testing.T) {
	c := newCloud(t, "/usr/lib/python3/dist-packages/jmespath") // comes with the commands of AWS and OpenStack
	c.command("az", "/usr/bin/python3 testdata/az.py")
	c.settings("API=" + c.url)
	c.answer("/list/g/a", `[{"name": "own", "primary": true, "privateIPAddress": "192.0.2.1"}, {"name": "vip", "privateIPAddress": "192.0.2.10"}]`)
	c.answer("/list/g/b", `[{"name": "other", "primary": false, "privateIpAddress": "192.0.2.100"}]`)
	c.HandleFunc("/delete/g/a", func(_ http.ResponseWriter, r *http.Request) { c.changed("a loses", r.FormValue("name")) })
	c.HandleFunc("/create/g/b", func(w http.ResponseWriter, r *http.Request) {
		if len(c.changes) == 0 {
			w.WriteHeader(http.StatusConflict) // a still has it
			return
		}
		c.changed("b gets", r.FormValue("address"))
	})
	c.moves("azure db0=g/deleted db1=g/a db2=g/b", "a loses vip; b gets 192.0.2.10")
	c.moves("azure db1=g/a db2=g/b 192.0.2.100", "")
	c.refuses("azure db1=g/a db2=g/misspelt", "404")
	c.refuses("azure db1=g/a db2=g/b 192.0.2.1", "409") // a machine's own address is never taken away
}

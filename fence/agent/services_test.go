package agent

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// The tests of this file run Debian's agents for clouds against servers that play the clouds' APIs.
// testdata/apart.sh leads the clouds' names to this machine, and nothing out of it.

// apart names the directory of this package to a test binary that runs on a copy of the machine's
// files.
const apart = "SOLEVIP_TEST_APART"

// service answers at the address of a cloud, and returns the file of its authority.
func service(t *testing.T, host string, serve func(r *http.Request) (code int, answer string)) (ca string) {
	t.Helper()
	if os.Getenv(apart) == "" {
		need.Missing(t, "only root may play a cloud, in a network namespace")
	}
	dir := t.TempDir()
	if _, err := cert.Init(dir, "clouds"); err != nil {
		t.Fatal(err)
	}
	files, err := cert.Issue(dir, host, "login.microsoftonline.com")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	addresses, err := net.LookupHost(host)
	if err != nil {
		t.Fatal(err)
	}
	for port, start := range map[string]func(*httptest.Server){"443": (*httptest.Server).StartTLS, "80": (*httptest.Server).Start} {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			code, answer := serve(r)
			if strings.HasPrefix(answer, "{") {
				w.Header().Set("Content-Type", "application/json")
			}
			w.Header().Set("X-Subject-Token", "a-token") // as Keystone answers a login
			w.WriteHeader(code)
			io.WriteString(w, answer)
		}))
		s.Listener.Close()
		if s.Listener, err = net.Listen("tcp", net.JoinHostPort(addresses[0], port)); err != nil {
			t.Fatal(err)
		}
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
		start(s)
		t.Cleanup(s.Close)
	}
	return files.CA
}

// file is one with a text that only its owner reads.
func file(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// ec2 plays Amazon's, with the instance i-101, and the metadata service of i-1, which fences it.
func ec2(t *testing.T, g *guest) Options {
	g.running, g.halting, g.off = "running", "stopping", "stopped"
	instance := func(id, state string) string {
		const answer = `<DescribeInstancesResponse><reservationSet><item><instancesSet><item><instanceId>%s</instanceId>` +
			`<instanceState><name>%s</name></instanceState></item></instancesSet></item></reservationSet></DescribeInstancesResponse>`
		return fmt.Sprintf(answer, id, state)
	}
	ca := service(t, "ec2.eu-central-1.amazonaws.com", func(r *http.Request) (int, string) {
		switch r.URL.Path {
		case "/latest/api/token":
			return http.StatusOK, "a-token"
		case "/latest/meta-data/instance-id":
			return http.StatusOK, "i-1"
		}
		if g.refused || !strings.Contains(r.Header.Get("Authorization"), "Credential=fence/") {
			return http.StatusUnauthorized, `<Response><Errors><Error><Code>AuthFailure</Code></Error></Errors></Response>`
		}
		switch action, id := r.FormValue("Action"), r.FormValue("Filter.1.Value.1")+r.FormValue("InstanceId.1"); {
		case action == "DescribeInstances" && id == "i-1":
			return http.StatusOK, instance(id, "running")
		case action == "DescribeInstances" && id == "i-101":
			return http.StatusOK, instance(id, g.now())
		case action == "DescribeInstances":
			return http.StatusOK, `<DescribeInstancesResponse><reservationSet/></DescribeInstancesResponse>`
		case action == "StopInstances" && id == "i-101":
			g.stop()
			return http.StatusOK, `<StopInstancesResponse/>`
		}
		return http.StatusBadRequest, `<Response><Errors><Error><Code>InvalidAction</Code></Error></Errors></Response>`
	})
	return Options{
		Values: map[string]string{"region": "eu-central-1", "plug": "i-101"},
		Environment: map[string]string{
			"AWS_SHARED_CREDENTIALS_FILE": file(t, "[default]\naws_access_key_id = fence\naws_secret_access_key = "+password+"\n"),
			"AWS_CA_BUNDLE":               ca, "AWS_EC2_METADATA_DISABLED": "true",
		},
	}
}

// compute plays Google's, with the instance i-101.
func compute(t *testing.T, g *guest) Options {
	g.running, g.halting, g.off = "RUNNING", "STOPPING", "TERMINATED"
	const zone = "projects/orders/zones/europe-west3-a/"
	method := func(verb, path string) map[string]any {
		path = "projects/{project}/zones/{zone}/" + path
		parameters := map[string]any{}
		for part := range strings.SplitSeq(path, "/") {
			if name := strings.Trim(part, "{}"); name != part {
				parameters[name] = map[string]any{"type": "string", "required": true, "location": "path"}
			}
		}
		for _, name := range []string{"filter", "maxResults"} {
			parameters[name] = map[string]any{"type": "string", "location": "query"}
		}
		return map[string]any{"id": path, "httpMethod": verb, "path": path, "parameters": parameters, "response": map[string]string{"$ref": "Any"}}
	}
	// What the agent's library asks first: which methods there are.
	methods, err := json.Marshal(map[string]any{
		"name": "compute", "version": "v1", "rootUrl": "https://www.googleapis.com/", "servicePath": "compute/v1/",
		"schemas": map[string]any{"Any": map[string]string{"id": "Any", "type": "object"}},
		"resources": map[string]any{
			"instances":      map[string]any{"methods": map[string]any{"get": method("GET", "instances/{instance}"), "stop": method("POST", "instances/{instance}/stop")}},
			"zoneOperations": map[string]any{"methods": map[string]any{"get": method("GET", "operations/{operation}"), "list": method("GET", "operations")}},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	ca := service(t, "www.googleapis.com", func(r *http.Request) (int, string) {
		path := r.Method + " " + strings.TrimPrefix(r.URL.Path, "/compute/v1/"+zone)
		switch {
		case path == "GET /discovery/v1/apis/compute/v1/rest":
			return http.StatusOK, string(methods)
		case path == "POST /token" && !g.refused:
			return http.StatusOK, `{"access_token":"a-token","token_type":"Bearer","expires_in":3600}`
		case g.refused || r.Header.Get("Authorization") != "Bearer a-token":
			return http.StatusUnauthorized, `{"error":"invalid_grant"}`
		}
		switch path {
		case "GET instances/i-101":
			return http.StatusOK, fmt.Sprintf(`{"name":"i-101","status":%q}`, g.now())
		case "GET operations":
			return http.StatusOK, `{}`
		case "POST instances/i-101/stop":
			g.stop()
			return http.StatusOK, `{"name":"stop-1","status":"RUNNING"}`
		case "GET operations/stop-1":
			if g.now() == g.halting {
				return http.StatusOK, `{"name":"stop-1","status":"RUNNING"}`
			}
			return http.StatusOK, `{"name":"stop-1","status":"DONE"}`
		}
		return http.StatusNotFound, `{"error":{"code":404,"message":"not found"}}`
	})
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	account, err := json.Marshal(map[string]string{
		"type": "service_account", "client_email": "fence@orders.example", "client_id": "1", "private_key_id": "1", "token_uri": "https://www.googleapis.com/token",
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
	})
	if err != nil {
		t.Fatal(err)
	}
	return Options{
		Values:      map[string]string{"project": "orders", "zone": "europe-west3-a", "plug": "i-101", "serviceaccount": file(t, string(account)), "retries": "0"},
		Environment: map[string]string{"HTTPLIB2_CA_CERTS": ca},
	}
}

// nova plays OpenStack's, and the Keystone beside it, with the server i-101.
func nova(t *testing.T, g *guest) Options {
	g.running, g.off = "ACTIVE", "SHUTOFF"
	ca := service(t, "keystone.example.net", func(r *http.Request) (int, string) {
		path := r.Method + " " + strings.TrimSuffix(r.URL.Path, "/")
		switch {
		case path == "GET /v3":
			return http.StatusOK, `{"version":{"id":"v3.14","status":"stable","links":[{"rel":"self","href":"https://keystone.example.net/v3/"}]}}`
		case path == "POST /v3/auth/tokens":
			if body, _ := io.ReadAll(r.Body); g.refused || !strings.Contains(string(body), password) {
				return http.StatusUnauthorized, `{"error":{"code":401,"message":"The request you have made requires authentication."}}`
			}
			return http.StatusCreated, `{"token":{"expires_at":"2999-01-01T00:00:00.000000Z","methods":["password"],"user":{"id":"1","name":"fence"},
				"catalog":[{"type":"compute","name":"nova","endpoints":[{"id":"1","interface":"public","region_id":"r","url":"https://keystone.example.net/v2.1"}]}]}}`
		case r.Header.Get("X-Auth-Token") != "a-token":
			return http.StatusUnauthorized, ""
		}
		switch path {
		case "GET /v2.1":
			return http.StatusOK, `{"version":{"id":"v2.1","status":"CURRENT","version":"2.90","min_version":"2.1","links":[{"rel":"self","href":"https://keystone.example.net/v2.1/"}]}}`
		case "GET /v2.1/servers/i-101":
			return http.StatusOK, fmt.Sprintf(`{"server":{"id":"i-101","name":"db1","status":%q}}`, g.now())
		case "POST /v2.1/servers/i-101/action":
			g.stop()
			return http.StatusAccepted, ""
		}
		return http.StatusNotFound, `{"itemNotFound":{"code":404,"message":"Instance could not be found."}}`
	})
	return Options{
		Values:  map[string]string{"auth_url": "https://keystone.example.net/v3", "cacert": ca, "project_name": "databases", "username": "fence", "plug": "i-101"},
		Secrets: map[string]string{"password": password},
	}
}

// azure plays Microsoft's, with the machine i-101.
func azure(t *testing.T, g *guest) Options {
	g.running, g.halting, g.off = "running", "stopping", "stopped"
	const tenant, machines = "/00000000-0000-0000-0000-000000000002", "/subscriptions/1/resourceGroups/databases/providers/Microsoft.Compute/virtualMachines/"
	const login = "https://login.microsoftonline.com" + tenant
	ca := service(t, "management.azure.com", func(r *http.Request) (int, string) {
		switch path := r.Method + " " + r.URL.Path; {
		case strings.HasSuffix(path, "/.well-known/openid-configuration"):
			return http.StatusOK, fmt.Sprintf(`{"issuer":"%s/v2.0","authorization_endpoint":"%[1]s/authorize","token_endpoint":"%[1]s/token"}`, login)
		case path == "GET /common/discovery/instance":
			return http.StatusOK, `{"metadata":[]}`
		case path == "POST "+tenant+"/token" && !g.refused && r.PostFormValue("client_secret") == password:
			return http.StatusOK, `{"access_token":"a-token","token_type":"Bearer","expires_in":3600}`
		case r.Header.Get("Authorization") != "Bearer a-token":
			return http.StatusUnauthorized, `{"error":"invalid_client","error_description":"wrong secret"}`
		case path == "GET "+machines+"i-101":
			const answer = `{"name":"i-101","properties":{"instanceView":{"statuses":[{"code":"ProvisioningState/succeeded"},{"code":"PowerState/%s"}]}}}`
			return http.StatusOK, fmt.Sprintf(answer, g.now())
		case path == "POST "+machines+"i-101/powerOff":
			g.stop()
			return http.StatusOK, ""
		}
		return http.StatusNotFound, `{"error":{"code":"ResourceNotFound","message":"not found"}}`
	})
	return Options{
		Values: map[string]string{
			"plug": "i-101", "resourceGroup": "databases", "subscriptionId": "1", "tenantId": strings.Trim(tenant, "/"), "username": "fence",
		},
		Secrets:     map[string]string{"password": password},
		Environment: map[string]string{"REQUESTS_CA_BUNDLE": ca},
	}
}

func TestCloudsStopAMachine(t *testing.T) {
	tier.Long(t)
	installed(t)
	for _, row := range []struct {
		agent, library, in string
		play               func(*testing.T, *guest) Options
	}{
		{"fence_aws", "boto3", "python3-boto3", ec2},
		{"fence_gce", "googleapiclient", "python3-googleapi", compute},
		{"fence_openstack", "novaclient", "python3-novaclient", nova},
		{"fence_azure_arm", "azure/mgmt/compute", "python3-azure", azure}, // with half a gigabyte on the disk
	} {
		t.Run(row.agent, func(t *testing.T) {
			if !exists("/usr/lib/python3/dist-packages/" + row.library) {
				need.Missing(t, "the agent's library is missing: apt-get install --no-install-recommends %s", row.in)
			}
			t.Parallel() // each cloud has an address of its own
			m, g := described(t, row.agent), &guest{}
			o := row.play(t, g)
			fenced := func() fence.Result {
				t.Helper()
				d, err := New(m, o)
				if err != nil {
					t.Fatal(err)
				}
				return run(t, d)
			}

			g.state = g.running
			if r := fenced(); r.Outcome != fence.Off || !r.Commanded || g.now() != g.off || g.orders != 1 {
				t.Errorf("a running machine: %+v; it is %s after %d commands", r, g.now(), g.orders)
			}

			g.refused = true
			if r := fenced(); r.Outcome != fence.Unknown {
				t.Errorf("a service that refuses the login, and whose machine is off: %+v", r)
			} else if tells := row.agent == "fence_gce" || row.agent == "fence_openstack"; tells && r.Causes.First().Code != problem.FenceLoginRefused {
				t.Errorf("the refusal is not recognized: %v", r.Causes)
			}

			g.refused, o.Values["plug"] = false, "i-102"
			if r := fenced(); r.Outcome != fence.Unknown {
				t.Errorf("a machine that isn't there: %+v", r)
			}

			g.state, g.stuck, o.Values["plug"], o.Values["power_timeout"] = g.running, true, "i-101", "1"
			if d, err := New(m, o); err != nil {
				t.Error(err)
			} else if err := d.Off(t.Context(), shot); err == nil || g.orders != 2 {
				t.Errorf("a machine that doesn't stop in time: %v after %d commands", err, g.orders)
			}
		})
	}
}

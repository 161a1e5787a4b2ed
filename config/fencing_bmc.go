package config

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// IPMI is a baseboard management controller (BMC) that is reached over LAN+ (RMCP+).
type IPMI struct {
	// Address is host:port after validation. The file may omit port 623.
	Address      string        `mapstructure:"address" required:"true" hint:"write the BMC's IP address, with :port if it isn't 623"`
	Username     string        `mapstructure:"username" required:"true" hint:"name a BMC user that may control power"`
	PasswordFile string        `mapstructure:"password_file"`
	PasswordEnv  string        `mapstructure:"password_env"`
	Password     Secret        `mapstructure:"-"`
	KeyFile      string        `mapstructure:"kg_file"`
	Key          Secret        `mapstructure:"-"`
	Ciphers      []int         `mapstructure:"ciphers" default:"[17, 3]" range:"1-17"` // suites, tried in order
	Privilege    string        `mapstructure:"privilege" default:"operator" oneof:"operator administrator"`
	Timeout      time.Duration `mapstructure:"timeout" default:"10s" range:"100ms-10m"`
	// ConnectTimeout is how long the BMC may be silent before it counts as dead.
	ConnectTimeout time.Duration `mapstructure:"connect_timeout" computed:"3s, at most timeout" range:"100ms-1m"`
}

// safeCiphers are the suites that both authenticate and encrypt with AES.
var safeCiphers = []int{3, 8, 12, 17}

func validateIPMI(rep *report.Report, c *Config, seen *deviceOwners, node string, i *IPMI, path string) {
	i.Address = validateBMCAddress(rep, c, i.Address, 623, path+".address")
	seen.bmcs.add(rep, i.Address, node, path+".address", i.Address+" is the BMC of %s, too", "give each node the address of its own BMC")
	validatePassword(rep, path, true)
	if len(i.Username) > 16 {
		rep.Error(path+".username", "has more than 16 bytes, which IPMI doesn't allow", "shorten it on the BMC and here")
	}
	validate.AbsolutePath(rep, path+".password_file", i.PasswordFile)
	validate.AbsolutePath(rep, path+".kg_file", i.KeyFile)
	validate.NotEmpty(rep, path+".ciphers", i.Ciphers, "write [17, 3], or remove the key")
	for k, s := range i.Ciphers {
		at := fmt.Sprintf("%s.ciphers[%d]", path, k)
		if s != 0 && !slices.Contains(safeCiphers, s) {
			rep.Error(at, fmt.Sprintf("suite %d doesn't both authenticate and encrypt with AES", s), "choose from 17, 12, 8 and 3")
		}
		if s != 0 && slices.Contains(i.Ciphers[:k], s) {
			rep.Error(at, fmt.Sprintf("suite %d is here twice", s), "remove one")
		}
	}
}

func resolveIPMI(rs *resolver, i *IPMI, path string) {
	const (
		longestPassword = 20 // bytes (IPMI 2.0 §13.28)
		longestKey      = 42 // K_g has 20 bytes, which may be written as 0x and 40 hex digits.
	)
	i.Password = rs.password(path, i.PasswordFile, i.PasswordEnv, longestPassword)
	i.Key, _ = rs.secretFile(path+".kg_file", "the K_g", i.KeyFile, longestKey)
}

// Redfish is a management controller that is reached over HTTPS.
type Redfish struct {
	// Address is host:port after validation. The file may omit port 443.
	Address      string        `mapstructure:"address" required:"true" hint:"write the BMC's IP address, with :port if it isn't 443"`
	Username     string        `mapstructure:"username" required:"true" hint:"name a BMC user that may control power"`
	PasswordFile string        `mapstructure:"password_file"`
	PasswordEnv  string        `mapstructure:"password_env"`
	Password     Secret        `mapstructure:"-"`
	CAFile       string        `mapstructure:"ca_file"`
	CA           []byte        `mapstructure:"-" json:"-"`  // the content of CAFile; nil without one
	ServerName   string        `mapstructure:"server_name"` // the name in the certificate
	Fingerprint  string        `mapstructure:"fingerprint"` // SHA-256 of the certificate, instead of an authority
	System       string        `mapstructure:"system"`      // the id of one of several systems
	UUID         string        `mapstructure:"uuid"`        // of the system
	Timeout      time.Duration `mapstructure:"timeout" default:"10s" range:"100ms-10m"`
	// ConnectTimeout is how long the BMC may take to accept a connection.
	ConnectTimeout time.Duration `mapstructure:"connect_timeout" computed:"3s, at most timeout" range:"100ms-1m"`
}

var (
	uuidText        = regexp.MustCompile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)
	fingerprintText = regexp.MustCompile(`^([0-9a-fA-F]{2}:){31}[0-9a-fA-F]{2}$|^[0-9a-fA-F]{64}$`)
)

func validateRedfish(rep *report.Report, c *Config, seen *deviceOwners, node string, r *Redfish, path string) {
	r.Address = validateBMCAddress(rep, c, r.Address, 443, path+".address")
	if r.Address != "" {
		validateRedfishSystem(rep, seen, node, r, path)
	}
	validatePassword(rep, path, true)
	validate.AbsolutePath(rep, path+".password_file", r.PasswordFile)
	validate.AbsolutePath(rep, path+".ca_file", r.CAFile)
	if strings.Contains(r.Username, ":") {
		rep.Error(path+".username", "has a colon, which HTTP doesn't allow", "rename the user on the BMC and here")
	}
	if r.UUID != "" && !uuidText.MatchString(r.UUID) {
		rep.Error(path+".uuid", fmt.Sprintf("%q is not a UUID", r.UUID), "write what /sys/class/dmi/id/product_uuid shows on the node")
	}
	if strings.ContainsAny(r.System, "/?#%") {
		rep.Error(path+".system", fmt.Sprintf("%q is not an id", r.System), "write the last part of the system's path: 1 for /redfish/v1/Systems/1")
	}
	validateFingerprint(rep, path, r.Fingerprint)
}

// validateFingerprint validates the pinned certificate of the device at a path.
func validateFingerprint(rep *report.Report, path, fingerprint string) {
	if fingerprint != "" && !fingerprintText.MatchString(fingerprint) {
		rep.Error(path+".fingerprint", "is not a SHA-256 in hexadecimal", "write what openssl x509 -noout -fingerprint -sha256 prints after the =")
	}
	for _, other := range []string{"ca_file", "server_name"} {
		if fingerprint != "" && rep.Has(path+"."+other) {
			rep.Error(path+"."+other, "there is a fingerprint, which pins one certificate, whoever signed it", "keep one of them")
		}
	}
}

// validateRedfishSystem refuses a system that belongs to another node too. The address may be
// shared, because a chassis has one BMC for many nodes.
func validateRedfishSystem(rep *report.Report, seen *deviceOwners, node string, r *Redfish, path string) {
	const hint = "give each node its own system, or its own BMC"
	whole := "redfish " + r.Address
	if r.System == "" && r.UUID == "" {
		seen.bmcs.add(rep, whole, node, path+".address", r.Address+" is the BMC of %s, too", hint)
		return
	}
	if r.System != "" {
		seen.bmcs.add(rep, whole+" system "+r.System, node, path+".system", "is the system of %s, too", hint)
	}
	seen.bmcs.add(rep, strings.ToLower(r.UUID), node, path+".uuid", "is the UUID of %s, too", hint)
}

func resolveRedfish(rs *resolver, r *Redfish, path string) {
	r.Password = rs.password(path, r.PasswordFile, r.PasswordEnv, maxPassword)
	r.CA = rs.files.Public(path+".ca_file", r.CAFile)
}

// validateBMCAddress returns the address with its port, and refuses one that cannot be a BMC's.
func validateBMCAddress(rep *report.Report, c *Config, address string, port uint16, path string) string {
	if address == "" {
		return ""
	}
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		var a netip.Addr
		a, err = netip.ParseAddr(strings.Trim(address, "[]"))
		at = netip.AddrPortFrom(a, port)
	}
	a := at.Addr()
	if err != nil || at.Port() == 0 || a.Zone() != "" || a.IsUnspecified() || a.IsMulticast() {
		rep.Error(path, fmt.Sprintf("%q is not the address of a BMC", address), fmt.Sprintf("write its IP address, with :port if it isn't %d; a name needs DNS, which may be down when it matters", port))
		return ""
	}
	for _, n := range c.Cluster.Nodes {
		if n.Address == a && !a.IsLoopback() {
			rep.Error(path, fmt.Sprintf("%v is the address of node %s itself, not of a BMC", a, n.Name), "write the BMC's own address")
		}
	}
	return at.String()
}

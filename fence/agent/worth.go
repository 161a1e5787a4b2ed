package agent

// worth is what an agent's off is worth. One that can be believed says off only when the device names
// that very state. The off of any other agent is a guess, and counts only after the same fence read on and
// then switched the machine off. An agent whose source nobody has looked at is such a one.
type worth struct {
	rests  string // the device's own word for off, on which the agent's off rests
	doubt  string // what else its off may mean; "" when it can be believed
	better string // a device that can tell; "" where we know none
}

const (
	examples      = "the script /usr/share/doc/solevip/examples/"
	ownBMC        = "the machine's own BMC, by ipmi or redfish"
	ownScript     = examples + "fence-virsh.sh"
	proxmoxScript = examples + "fence-proxmox.py"
	vsphereScript = examples + "fence-vsphere.py"
	onlyOn        = "every answer but on counts as off, unknown and an error of the device too"
	suspended     = "a suspended machine counts as off, and comes back with its VIPs up"
	unseen        = "a guest that no host reports counts as off"
	unexamined    = "solevip doesn't know this agent, or which states it reports as off"
)

// unknownAgent is the entry for any agent that isn't in the table.
var unknownAgent = worth{doubt: unexamined, better: "an agent that docs/fencing.md lists, or another device"}

// worths has the agents of fence-agents 4.12.1 (Debian 12) and those that came later, by their source.
var worths = map[string]worth{
	"fence_aliyun":         {rests: "status Stopped"},
	"fence_amt_ws":         {rests: "PowerState 8"},
	"fence_apc":            {rests: "the outlet's OFF"},
	"fence_aws":            {rests: "state stopped"},
	"fence_azure_arm":      {rests: "PowerState/stopped or deallocated"},
	"fence_bladecenter":    {rests: "the blade's power state Off"},
	"fence_cdu":            {rests: "the outlet's Off"},
	"fence_cyberpower_ssh": {rests: "the outlet's Off"},
	"fence_drac5":          {rests: "power status OFF"},
	"fence_eaton_snmp":     {rests: "the outlet's number for off"},
	"fence_eaton_ssh":      {rests: "SwitchOnOff 0"},
	"fence_eps":            {rests: "the outlet's 0"},
	"fence_gce":            {rests: "status TERMINATED"},
	"fence_hds_cb":         {rests: "the partition's OFF"},
	"fence_hetzner_cloud":  {rests: "status off"},
	"fence_hpblade":        {rests: "Power: Off, of a Superdome DOWN"},
	"fence_ibm_powervs":    {rests: "status SHUTOFF"},
	"fence_ibm_vpc":        {rests: "status stopped"},
	"fence_idrac":          {rests: chassisOff},
	"fence_ilo":            {rests: `HOST_POWER="OFF"`},
	"fence_ilo2":           {rests: `HOST_POWER="OFF"`},
	"fence_ilo3":           {rests: chassisOff},
	"fence_ilo4":           {rests: chassisOff},
	"fence_ilo5":           {rests: chassisOff},
	"fence_ilo_moonshot":   {rests: "the node's Off"},
	"fence_imm":            {rests: chassisOff},
	"fence_ipmilan":        {rests: chassisOff},
	"fence_ipmilanplus":    {rests: chassisOff},
	"fence_ironic":         {rests: "power_state power off"},
	"fence_ldom":           {rests: "the domain's state bound"},
	"fence_lindypdu":       {rests: "the outlet's number for off"},
	"fence_netio":          {rests: "the outlet's 0"},
	"fence_openstack":      {rests: "status SHUTOFF"},
	"fence_powerman":       {rests: "the node in the list off:"},
	"fence_raritan":        {rests: "powerState 2"},
	"fence_raritan_px3":    {rests: "the outlet's Off"},
	"fence_rsa":            {rests: "Power: Off"},
	"fence_rsb":            {rests: "Power Status: Off"},
	"fence_shelly_gen2":    {rests: "output false"},
	"fence_xenapi":         {rests: "power_state Halted"},

	"fence_alom":           {doubt: `"standby" anywhere in the answer counts as off, in the machine's name too`},
	"fence_amt":            {doubt: "every power state but S0 counts as off, sleep too"},
	"fence_apc_snmp":       {doubt: onlyOn, better: "fence_apc"},
	"fence_cisco_ucs":      {doubt: "every power state but on counts as off, unknown and degraded too, and so does a blade that isn't seen", better: ownBMC},
	"fence_docker":         {doubt: "a stopped container counts as off, and leaves its VIPs up if it used its host's network"},
	"fence_drac":           {doubt: `the first "on" or "off" anywhere in the answer counts`, better: ownBMC},
	"fence_dummy":          {doubt: "a file that it can't read counts as off"},
	"fence_ecloud":         {doubt: "in a VPC a machine whose state is not known counts as off"},
	"fence_emerson":        {doubt: onlyOn},
	"fence_ibmblade":       {doubt: onlyOn, better: "fence_bladecenter"},
	"fence_ibmz":           {doubt: "every state of a partition but operating and active counts as off, errors and lost contact too"},
	"fence_ilo3_ssh":       {doubt: onlyOn, better: ownBMC},
	"fence_ilo4_ssh":       {doubt: onlyOn, better: ownBMC},
	"fence_ilo5_ssh":       {doubt: onlyOn, better: ownBMC},
	"fence_ilo_mp":         {doubt: onlyOn, better: ownBMC},
	"fence_ilo_ssh":        {doubt: onlyOn, better: ownBMC},
	"fence_intelmodular":   {doubt: onlyOn, better: ownBMC},
	"fence_ipdu":           {doubt: onlyOn},
	"fence_kubevirt":       {doubt: "a machine without an instance in the cluster counts as off, though a host that isn't seen may still run it"},
	"fence_lpar":           {doubt: "a partition in the state Error or Not Available counts as off"},
	"fence_nutanix_ahv":    {doubt: "a paused machine counts as off, and goes on with its VIPs up"},
	"fence_ovm":            {doubt: suspended},
	"fence_pve":            {doubt: "a hibernated machine counts as off, and comes back with its VIPs up", better: proxmoxScript},
	"fence_redfish":        {doubt: "the agent queries only the system, and some BMCs report off there while the chassis has power", better: "a redfish device, which queries the chassis, too"},
	"fence_rhevm":          {doubt: "an answer without a state counts as off"},
	"fence_skalar":         {doubt: "a machine in an error, or on a host that isn't seen, counts as off"},
	"fence_tripplite_snmp": {doubt: onlyOn},
	"fence_vbox":           {doubt: "every machine that isn't on the list of running ones counts as off, even if there was no list"},
	"fence_virsh":          {doubt: "every answer but running, paused, idle and blocked counts as off, a crashed or sleeping guest and a shell's error too", better: ownScript},
	"fence_virt":           {doubt: unseen, better: ownScript},
	"fence_vmware":         {doubt: suspended, better: vsphereScript},
	"fence_vmware_rest":    {doubt: suspended, better: vsphereScript},
	"fence_vmware_soap":    {doubt: suspended, better: vsphereScript},
	"fence_vmware_vcloud":  {doubt: suspended},
	"fence_wti":            {doubt: "a group of plugs counts as off unless one of them reads on"},
	"fence_xvm":            {doubt: unseen, better: ownScript},
}

// chassisOff is ipmitool's answer.
const chassisOff = "Chassis Power is off"

// worthOf looks an agent up by the names of its file, and by the one that its metadata has. A script
// around an agent is doubted as that agent is, and not believed in its stead: it may have changed the answer.
func worthOf(file []string, metadata string) worth {
	if w := worths[metadata]; w.doubt != "" {
		return w
	}
	found := unknownAgent
	for _, name := range file {
		w, listed := worths[name]
		if w.doubt != "" {
			return w
		}
		if listed {
			found = w
		}
	}
	return found
}

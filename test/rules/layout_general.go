package rules

// generalArea covers the folders that have no file of their own.
var generalArea = area{
	rows: map[string]row{
		"vrrp":  {why: "it is pure, and the protocol knows nothing of leases"},
		"claim": {may: []string{"arbiter"}, why: "it is pure: the rule knows the ledger's words and nothing that acts"},

		"api": {
			may: []string{"internal/network/limit", "internal/text/printable"},
			why: "everybody uses its types, so it knows no other part",
		},
		"api/page": {
			may: []string{
				"api", "api/dbstatus", "internal/network/limit", "internal/text/printable",
				"api/tasks", "internal/text/rewrite",
			},
			why: "it shows the words of a status, and knows nothing of who found them",
		},
		"cert": {
			may: []string{"internal/host/input"},
			why: "it makes and reads certificates, and knows nothing of who uses them",
		},
		"durable": {why: leaf},
		"proc":    {why: leaf},
		"signals": {why: "whatever it imported would be initialised before it, and it must be among the first"},

		"internal/problem": {why: "every part may import it, so it imports none"},
		"api/drain": {
			may: []string{"api"},
			why: "it is pure: when the cluster in a status can spare a node",
		},
		"api/outage": {
			may: []string{"api", "api/verdict"},
			why: "it is pure: what a command would do to the groups in a status",
		},
		"api/dbstatus": {
			may: []string{"api", "internal/text/printable", "api/tasks"},
			why: "it is pure: the words for a database's status",
		},
		"api/tasks": {
			may: []string{"api", "api/verdict"},
			why: "it is pure: one list of problems from a status",
		},
		"arbiter/batch":       {why: leaf},
		"internal/host/input": {why: leaf},
		"arbiter/promise": {
			may: []string{"arbiter/wire", "cert", "claim", "internal/network/limit", "internal/text/printable"},
			why: "it carries promises, and decides none",
		},
		"vip/clientlist": {
			may: []string{"arbiter/wire", "cert"},
			why: "it keeps and carries lists, and sends no packet to a client",
		},
		"internal/network/rawio":  {why: leaf},
		"internal/network/limit":  {why: leaf},
		"internal/network/screen": {why: leaf},
		"internal/text/printable": {may: []string{"internal/text/rewrite"}, why: "it only changes text"},
		"internal/text/rewrite":   {why: leaf},
		"internal/private":        {why: leaf},
		"raftnode/rafttrace":      {why: leaf},
		"arbiter/resend":          {why: leaf},
		"config/internal/shell":   {why: leaf},
		"internal/text/spelling":  {why: leaf},

		"fence":         {why: "it declares Fencer and runs levels; devices know it, not the other way round"},
		"fence/ipmi":    {may: []string{"fence", "fence/ipmi/internal/verify", "internal/host/sleep"}, why: adapter},
		"fence/redfish": {may: []string{"fence", "internal/network/web"}, why: adapter},
		"fence/webhook": {
			may: []string{"fence", "internal/text/mask", "internal/network/web", "internal/network/webtemplate"},
			why: adapter,
		},
		"internal/text/mask":     {why: leaf},
		"internal/host/hardware": {why: leaf},

		"fence/ipmi/internal/verify": {why: leaf},
		"internal/network/webtemplate": {
			why: "the placeholders of a fence webhook, for the configuration and the device",
		},
		"internal/network/web": {
			may: []string{"internal/text/mask"},
			why: "an HTTP client that hides what it knows of secrets, for adapters",
		},
		"fence/agent":  {may: []string{"fence", "internal/text/mask", "proc"}, why: adapter},
		"fence/script": {may: []string{"fence", "proc", "internal/text/printable"}, why: adapter},

		"vrrp/conn": {may: []string{"vrrp"}, why: adapter},
		"hook":      {may: []string{"internal/text/printable", "proc"}, why: adapter},
		"watchdog":  {why: adapter},
		"health":    {may: []string{"daemon/health/internal/links", "internal/text/mask", "proc"}, why: adapter},

		"daemon/internal/substance": {
			may: []string{"api"},
			why: "it compares statuses, and knows nothing of who made them",
		},
		"api/verdict": {
			may: []string{"api"},
			why: "it is pure: whether a group would survive the next failure",
		},
		"daemon/internal/findings": {
			may: []string{"api", "arbiter", "daemon/internal/lasterror", "internal/service"},
			why: "it is pure: how findings are kept in the ledger",
		},
		"daemon/internal/lasterror": {
			may: []string{"internal/text/printable"},
			why: "it packs values, and knows neither the ledger nor who reads them",
		},
		"database/proof": {
			may: []string{"arbiter", "database/dbstate", "database/internal/lag"},
			why: "it is pure: the verdict on a partner, from what the nodes report",
		},
		"database/drift": {
			may: []string{"database", "internal/text/printable"},
			why: "it compares settings, and knows no kind of server and no transport",
		},

		"arbiter/rejection":        {why: leaf},
		"internal/host/autoupdate": {why: leaf},
		"internal/host/room":       {why: leaf},
		"internal/host/sleep":      {why: leaf},
		"internal/host/sockdiag":   {why: leaf},
		"internal/host/thread":     {why: leaf},

		"balance": {may: []string{"api"}, why: "it is pure: what the kernel's load balancer should contain"},
		"daemon/balance/director": {
			may: []string{"api", "balance", "health", "proc"},
			why: "it stands beside the daemon, and is handed the kernel",
		},
		"daemon/balance/balancetest": {may: []string{"balance"}, why: "a model of the kernel knows nothing of who calls it"},
		"ipvs":                       {may: []string{"balance"}, why: adapter},

		"daemon/health/internal/links": {why: "it reports what the kernel says of links, and judges nothing"},

		"metrics": {may: []string{"api"}, why: "it shows the words of a status, and knows nothing of who found them"},
		"notify": {
			may: []string{"api"},
			why: "it is pure: what is told, in which order, how often; in the words of a status",
		},
		"daemon/notify/courier": {may: []string{"notify"}, why: "it takes events to targets and knows none of them"},
		"daemon/notify/script":  {may: []string{"notify", "proc"}, why: adapter},
		"daemon/notify/fifo":    {may: []string{"notify"}, why: adapter},
		"daemon/notify/mail":    {may: []string{"notify", "internal/text/mask", "internal/network/web"}, why: adapter},
		"daemon/notify/webhook": {may: []string{"notify", "internal/text/mask", "internal/network/web"}, why: adapter},

		"doctor": {
			may: []string{"api", "internal/host/room", "api/verdict"},
			why: "it judges what others have seen, and looks at nothing",
		},
		"keepalived": {
			may: []string{"config/internal/shell"},
			why: "it turns another program's file into text, and runs nothing",
		},

		"test/kit/apps":        {why: "applications know their drivers, and no cluster"},
		"test/kit/apps/goapp":  {why: "applications know their drivers, and no cluster"},
		"test/kit/bmc/lockout": {why: leaf},
		"test/kit/bmc": {
			may: []string{"test/kit/bmc/lockout"},
			why: "a simulated device knows nothing of who calls it",
		},
		"test/kit/redfishbmc": {
			may: []string{"test/kit/bmc/lockout"},
			why: "a simulated device knows nothing of who calls it",
		},
		"test/kit/mariadbd":  {may: []string{"database/servercert"}, why: "a real server knows no caller"},
		"test/kit/companyca": {why: leaf},
		"test/kit/mysqld":    {may: []string{"test/kit/tier"}, why: "a real server knows nothing of who calls it"},
		"test/kit/smtpd":     {why: "a mail server knows nothing of who calls it"},
		"test/kit/lab": {
			may: []string{
				"api", "cert", "api/tasks",
				"test/kit/bmc", "test/kit/guest", "test/kit/ports", "test/kit/simnet",
			},
			why: "the lab drives the built binary from outside, as a user does",
		},
		"test/kit/demo": {
			may: []string{"api", "test/kit/lab", "test/kit/mariadbd"},
			why: "the demo sees the cluster through the lab",
		},
		"test/kit/simnet":  {may: []string{"claim", "vrrp"}, why: "it replaces a kernel, and decides nothing"},
		"test/kit/sandbox": {why: leaf},
		"test/kit/nspawn": {
			may: []string{"test/kit/bmc"},
			why: "its machines know nothing of what is installed on them",
		},
		"test/kit/aged": {why: leaf},
		"test/kit/fleet": {
			may: []string{"arbiter", "arbiter/remote", "arbiter/wire", "cert", "claim", "test/kit/ports"},
			why: "its nodes are the real client of remote arbiters",
		},
		"test/kit/contract": {
			may: []string{"database", "database/local", "test/kit/tier"},
			why: "one suite for every driver knows none",
		},
		"test/kit/deaddisk": {why: leaf},
		"test/kit/unsynced": {why: leaf},
		"test/kit/ocf":      {why: leaf},
		"test/kit/nstest":   {why: leaf},
		"test/kit/tuning": {
			may: []string{"database", "database/drift"},
			why: "one check for every kind of server knows none of them",
		},
		"test/kit/ports":     {why: leaf},
		"test/kit/postgres":  {why: leaf},
		"test/kit/memdir":    {why: leaf},
		"test/kit/planted":   {why: leaf},
		"test/kit/replay":    {why: leaf},
		"test/kit/figures":   {why: leaf},
		"test/kit/trial":     {why: leaf},
		"test/kit/golden":    {why: leaf},
		"test/kit/manual":    {why: leaf},
		"test/rules/width":   {why: leaf},
		"test/sim/exception": {may: []string{"test/kit/replay"}, why: "it lists what both simulations waive"},
		"test/rules":         {why: leaf},

		"test/run": {
			may: []string{"internal/dbkind"},
			why: "it knows the tests only by their source and their output",
		},
		"test/kit/tier":   {why: leaf},
		"test/kit/rights": {may: []string{"internal/host/thread"}, why: "it asks the kernel, and knows no test"},
		"test/kit/need": {
			may: []string{"test/kit/rights", "test/kit/tier"},
			why: "every test may import it, so it imports no feature",
		},

		"test/kit/guest":       {why: "a virtual machine knows nothing of what runs in it"},
		"test/machines/writer": {why: "a client knows nothing of the cluster"},
		"test/kit/guest/guesttest": {
			may: []string{"test/kit/guest"},
			why: "a virtual machine knows nothing of what runs in it",
		},
	},
	modules: []foreign{
		{"github.com/vishvananda/netlink", []string{"test"}, "netlink's types stop at vip"},
		{"github.com/google/nftables", []string{"test/kit/lab"}, "nftables' types stop at the guard"},
		{"github.com/vishvananda/netns", []string{"tests", "test"}, "namespaces are for tests"},
		{
			"github.com/mdlayher/netlink",
			[]string{"internal/host/sockdiag", "ipvs", "vrrp/conn", "test/kit/lab"},
			"netlink's types stop at the kernel's adapters",
		},
		{"github.com/mdlayher/genetlink", []string{"ipvs"}, "netlink's types stop at the kernel's adapters"},
		{"github.com/cloudflare/ipvs", []string{"ipvs"}, "the library's types stop at its adapter"},
		{"golang.org/x/net/dns/dnsmessage", []string{"health"}, "a protocol stops at its probe"},
		{
			"github.com/bougou/go-ipmi",
			[]string{"fence/ipmi", "fence/ipmi/internal/verify"},
			"a device's protocol stops at its fencer",
		},
		{
			"golang.org/x/net/ipv4",
			[]string{"vrrp/conn", "tests"},
			"IP's details stop at the packages that send packets",
		},
		{
			"golang.org/x/net/ipv6",
			[]string{"vrrp/conn", "tests"},
			"IP's details stop at the packages that send packets",
		},
		{"golang.org/x/net/icmp", []string{"tests"}, "ICMP messages are made in one place"},
		{
			"golang.org/x/sys/unix",
			[]string{
				"internal/host/room", "internal/host/sockdiag", "internal/network/rawio",
				"daemon/health/internal/links", "daemon/notify/fifo", "proc", "vrrp/conn", "watchdog", "test", "tests",
			},
			"system calls are the adapters', and the clock is daemon's",
		},
		{
			"golang.org/x/time/rate",
			[]string{"internal/network/limit", "vip/clientlist"},
			"clients are limited in one place, and packets in another",
		},
		{"go.yaml.in/yaml", []string{"tests"}, "how the file is read stops at config"},
		{
			"github.com/go-sql-driver/mysql",
			[]string{"health", "test/kit/apps/goapp", "test/kit/demo", "tests"},
			"a database's protocol stops at its probe and its adapter",
		},
		{
			"github.com/jackc/pgx",
			[]string{"health", "test/kit/apps/goapp", "tests"},
			"a database's protocol stops at its probe and its adapter",
		},
		{"github.com/prometheus/client_golang", []string{"metrics", "tests"}, "how metrics are shown stops at metrics"},
		{"github.com/prometheus/common", []string{"tests"}, "it reads scrapes in tests"},
		{"github.com/wneessen/go-mail", []string{"daemon/notify/mail"}, "SMTP stops at daemon/notify/mail"},
		{"github.com/google/go-cmp", []string{"tests", "test/kit/golden"}, "it compares in tests"},
		{"go.uber.org/goleak", []string{"tests"}, "it watches tests"},
		{"pgregory.net/rapid", []string{"tests"}, "it generates for tests"},
		{"github.com/rogpeppe/go-internal", []string{"tests"}, "it runs scripts in tests"},
		{"github.com/creack/pty", []string{"tests"}, "it opens terminals in tests"},
	},
}

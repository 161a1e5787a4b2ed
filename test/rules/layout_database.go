package rules

// databaseArea covers the folder database.
var databaseArea = area{
	rows: map[string]row{
		"database": {
			may: []string{
				"database/internal/control", "database/internal/runner", "database/dbstate",
				"database/internal/poll", "database/internal/gauge", "arbiter", "database/internal/hold",
				"internal/private", "database/proof",
				"database/internal/lag", "proc", "internal/network/screen",
			},
			why: "it keeps the order between a server and the ledger, and knows neither which server nor who asks",
		},
		"database/account": {
			may: []string{"database", "database/local", "durable", "internal/host/input", "database/logincheck"},
			why: "it keeps the members' login, and knows no kind of server and no transport",
		},
		"database/internal/backup": {
			may: []string{"database", "database/internal/gauge", "database/internal/tool", "database/local", "proc"},
			why: "it runs the operator's command, and knows no kind of server",
		},
		"database/internal/drivertest": {
			may: []string{
				"database/internal/control", "database/internal/runner", "database/dbstate",
				"database/internal/syncset", "arbiter", "database",
			},
			why: "one test bench for every kind of server knows none of them",
		},
		"database/internal/control": {
			may: []string{
				"arbiter", "database/dbstate", "database/internal/hold", "database/proof",
				"database/internal/lag",
				"database/internal/syncset",
			},
			why: "it is pure: the keeper's decisions",
		},
		"database/internal/runner": {why: "it runs work, and decides none"},
		"database/internal/demote": {why: "it has one rule, and knows no kind of server"},
		"database/internal/gauge": {
			may: []string{"database/internal/poll"},
			why: "it measures work, and knows no kind of server",
		},
		"database/internal/logfile": {
			may: []string{"database/local", "durable"},
			why: "it knows the files of binary logs, and no server",
		},
		"database/internal/mysqlbase": {
			may: []string{
				"database/drift", "database/internal/relaysync", "database/logincheck",
				"internal/host/systemctl", "internal/network/rawio", "database/locate",
				"database/internal/runner", "database/dbstate", "database", "database/account",
				"database/internal/backup", "database/internal/demote", "database/internal/gauge",
				"database/internal/logfile", "database/internal/poll", "database/internal/rehearsal",
				"database/internal/setup", "database/internal/tool", "database/internal/unit",
				"database/local", "internal/private", "proc", "database/internal/lag",
				"database/internal/trust",
			},
			why: "it has what two adapters share, and knows neither",
		},
		"database/internal/poll": {why: "it waits, and knows no question"},
		"database/internal/rehearsal": {
			may: []string{"database/local", "database/dbstate"},
			why: "it paces a rehearsal and tests files, and knows no kind of server",
		},
		"database/internal/relaysync": {
			may: []string{"database", "proc"},
			why: "it removes one setting, and has no connection",
		},
		"database/internal/setup": {
			may: []string{"database/internal/poll", "database", "database/internal/unit", "durable"},
			why: "it has the steps that every setup shares, and knows no kind of server",
		},
		"database/internal/tool": {
			may: []string{"database/internal/gauge", "internal/text/mask", "internal/private", "proc"},
			why: "it runs programs, and knows no kind of server",
		},
		"database/internal/trust": {
			may: []string{"database", "database/account", "database/logincheck", "database/servercert"},
			why: "it knows the members' certificates, and no kind of server",
		},
		"database/internal/unit": {
			may: []string{"database", "internal/host/systemctl"},
			why: "it has what the units of all servers share, and knows no kind",
		},
		"database/local": {
			may: []string{
				"database/internal/poll", "proc", "database/internal/gauge", "database", "durable",
				"database/dbstate", "internal/host/sockdiag",
			},
			why: "it knows this machine, and no kind of server",
		},
		"database/mariadb": {
			may: []string{
				"database/logincheck", "database/locate", "database/internal/runner",
				"database/dbstate", "database/internal/poll", "database/internal/relaysync",
				"database/internal/backup", "database/internal/gauge", "database", "database/account",
				"database/internal/logfile", "durable", "database/internal/setup", "database/internal/unit",
				"database/internal/mysqlbase", "database/internal/tool", "database/local", "internal/private",
				"proc", "database/internal/lag", "database/keycopy",
				"database/servercert",
			},
			why: adapter,
		},
		"database/mysql": {
			may: []string{
				"database/logincheck", "database/locate", "database/internal/runner",
				"database/dbstate", "database/internal/poll", "database/internal/relaysync",
				"database/internal/backup", "database/internal/gauge", "database", "database/account",
				"database/internal/logfile", "database/internal/setup", "database/internal/unit",
				"database/internal/mysqlbase", "database/internal/tool", "database/local", "durable",
				"internal/private", "proc", "database/internal/lag", "database/keycopy",
				"database/servercert",
			},
			why: adapter,
		},
		"database/postgresql": {
			may: []string{
				"internal/host/systemctl", "database/logincheck", "database/locate",
				"database/internal/runner", "database/dbstate", "database", "database/account",
				"database/internal/backup", "database/internal/demote", "database/internal/gauge",
				"database/internal/poll", "database/internal/rehearsal", "database/internal/setup",
				"database/internal/tool", "database/internal/unit", "database/local", "durable",
				"internal/text/mask", "internal/private", "proc", "database/postgresql/internal/...",
				"database/keycopy",
				"database/servercert",
			},
			why: adapter,
		},
		"database/postgresql/internal/access": {
			may: []string{
				"database", "database/account", "database/local", "database/postgresql/internal/datadir",
				"database/postgresql/internal/hba", "database/postgresql/internal/pgsql",
				"database/postgresql/internal/role",
			},
			why: "it replaces the files of access rules, and decides no step",
		},
		"database/postgresql/internal/autoconf": {
			may: []string{"database/postgresql/internal/datadir", "database/postgresql/internal/pgsql"},
			why: "it edits one file, and asks no server",
		},
		"database/postgresql/internal/backlog": {
			may: []string{"database", "database/local", "internal/problem"},
			why: "it knows the archiver's files, and is handed the commands",
		},
		"database/postgresql/internal/basebackup": {
			may: []string{"database/internal/backup", "database/internal/gauge", "database/local"},
			why: "it carries a copy, and knows nothing of the server that gets it",
		},
		"database/postgresql/internal/datadir": {
			may: []string{
				"database/internal/gauge", "database/local", "database/postgresql/internal/backlog",
				"database/postgresql/internal/wal", "database/postgresql/internal/waldump",
			},
			why: "it knows the files of the data, and asks no server",
		},
		"database/postgresql/internal/hba": {why: "it makes lines of a file, and reads none"},
		"database/postgresql/internal/install": {
			may: []string{
				"database/locate", "database", "database/internal/gauge", "database/internal/setup",
				"database/internal/tool", "database/postgresql/internal/datadir",
				"database/postgresql/internal/wal", "proc",
			},
			why: "it finds and runs programs, and has no connection",
		},
		"database/postgresql/internal/kept": {
			may: []string{"database/postgresql/internal/peertls"},
			why: "it keeps connections, and knows no step",
		},
		"database/postgresql/internal/limits": {
			may: []string{
				"database/internal/poll", "database/postgresql/internal/autoconf",
				"database/postgresql/internal/datadir", "database/postgresql/internal/install",
				"database/postgresql/internal/postmaster",
			},
			why: "it overrides settings for one start, and starts nothing",
		},
		"database/postgresql/internal/localwal": {
			may: []string{
				"database/postgresql/internal/datadir", "database/postgresql/internal/install",
				"database/postgresql/internal/wal", "database/postgresql/internal/waldump", "proc",
			},
			why: "it reads this server's WAL, and has no connection",
		},
		"database/postgresql/internal/logical": {
			may: []string{"database/postgresql/internal/pgsql", "database/internal/poll", "database"},
			why: adapter,
		},
		"database/postgresql/internal/logins": {
			may: []string{
				"database/postgresql/internal/pgsql", "database/internal/poll", "database",
				"database/postgresql/internal/kept", "database/postgresql/internal/postmaster",
				"database/local", "database/dbstate",
			},
			why: "it tries logins, and decides nothing",
		},
		"database/postgresql/internal/peertls": {
			may: []string{"database/account", "database/logincheck"},
			why: "it chooses how a server is verified, and opens no connection",
		},
		"database/postgresql/internal/pgsql": {
			may: []string{
				"database/postgresql/internal/peertls",
				"internal/network/rawio", "database/locate", "database/local", "database",
				"database/internal/poll", "database/postgresql/internal/kept",
				"database/postgresql/internal/postmaster",
			},
			why: "it runs statements, and knows no step",
		},
		"database/postgresql/internal/postmaster": {
			may: []string{"database/internal/gauge", "database/internal/poll", "database", "database/local"},
			why: "it reads and signals the server's processes, and has no connection",
		},
		"database/postgresql/internal/relay": {
			may: []string{"database/postgresql/internal/kept"},
			why: "it passes statements on, and knows no step",
		},
		"database/postgresql/internal/replstate": {
			may: []string{
				"database", "database/internal/poll", "database/local",
				"database/postgresql/internal/autoconf", "database/postgresql/internal/datadir",
				"database/postgresql/internal/pgsql", "database/postgresql/internal/postmaster",
				"database/postgresql/internal/standbys", "database/postgresql/internal/wal",
				"database/internal/lag",
			},
			why: "it interprets the server's state, and takes no step",
		},
		"database/postgresql/internal/role": {
			may: []string{"database", "database/postgresql/internal/hba", "database/postgresql/internal/pgsql"},
			why: "it has the SQL of one role, and keeps no password",
		},
		"database/postgresql/internal/salvage": {
			may: []string{
				"database/local", "database/postgresql/internal/datadir",
				"database/postgresql/internal/localwal", "database/postgresql/internal/pgsql",
				"database/postgresql/internal/wal", "database/postgresql/internal/waldump", "durable",
			},
			why: "it saves what would be lost, and decides nothing",
		},
		"database/postgresql/internal/servertls": {
			may: []string{
				"database/postgresql/internal/datadir", "database/postgresql/internal/peertls",
				"database/postgresql/internal/pgsql", "database/servercert",
			},
			why: "it turns TLS on, and doesn't decide when",
		},
		"database/postgresql/internal/settings": {
			may: []string{
				"database/drift", "database", "database/postgresql/internal/access",
				"database/internal/setup", "database/postgresql/internal/autoconf",
				"database/postgresql/internal/install", "database/postgresql/internal/pgsql",
				"database/postgresql/internal/role", "database/postgresql/internal/replstate",
			},
			why: "it judges settings, and changes none",
		},
		"database/postgresql/internal/slots": {
			may: []string{
				"database", "database/internal/poll", "database/local",
				"database/postgresql/internal/datadir", "database/postgresql/internal/pgsql",
				"database/postgresql/internal/settings", "database/postgresql/internal/standbys",
				"database/postgresql/internal/replstate", "database/postgresql/internal/wal", "database/dbstate",
			},
			why: "it manages physical slots, lists the users' slots, and decides no step",
		},
		"database/postgresql/internal/sqltest": {
			may: []string{"database/postgresql/internal/pgsql"},
			why: "it stands in for a session in tests",
		},
		"database/postgresql/internal/standbys": {
			may: []string{
				"database", "database/postgresql/internal/datadir", "database/postgresql/internal/pgsql",
				"database/postgresql/internal/wal", "database/dbstate",
			},
			why: "it identifies connections, and changes nothing",
		},
		"database/postgresql/internal/subscriptions": {
			may: []string{"database/postgresql/internal/pgsql", "database/postgresql/internal/replstate"},
			why: "it sets one option of subscriptions, and decides no step",
		},
		"database/postgresql/internal/tablespace": {
			may: []string{"database", "database/local"},
			why: "it reads what a log needs, and asks no server",
		},
		"database/postgresql/internal/wal": {why: "it computes with positions and timelines, and reads no file"},
		"database/postgresql/internal/waldump": {
			may: []string{"database/postgresql/internal/wal"},
			why: "it parses a listing, and runs no program",
		},
		"database/keycopy": {
			may: []string{"database", "database/internal/poll", "database/logincheck"},
			why: "it copies generated keys, and knows no driver and no transport",
		},
		"database/transfer": {
			may: []string{"database/account", "cert", "internal/network/limit"},
			why: adapter + "; what a copy consists of is the servers'",
		},
		"database/dbdriver": {
			may: []string{
				"database/logincheck", "database/locate", "database", "database/account",
				"database/mariadb", "database/mysql", "database/postgresql", "internal/dbkind", "database/keycopy",
			},
			why: "it alone knows every driver, and it knows neither the file nor the daemon",
		},
		"database/dbstate": {
			may: []string{"database/internal/lag", "internal/private"},
			why: "it has only values",
		},
		"database/internal/lag": {why: "it is pure: arithmetic on log positions"},
		"database/internal/hold": {
			may: []string{"database/dbstate", "internal/network/screen"},
			why: "it is pure: when answers to clients are held back",
		},
		"database/internal/syncset": {
			may: []string{"database/dbstate"},
			why: "it is pure: whether the right standby acknowledged",
		},
		"database/locate": {
			may: []string{"database", "database/local", "internal/host/systemctl", "proc"},
			why: "it finds a server without a login, for the drivers and the wiring",
		},
		"database/logincheck": {
			may: []string{"database/servercert"},
			why: "it compares what clients rely on, and knows no driver and no transport",
		},
		"database/servercert": {why: "it makes certificates, and reads no file"},
		"database/failpoint":  {why: leaf},
		"database/internal/confine": {
			may: []string{"durable", "proc"},
			why: "it decides whose rights a file operation has, and knows no kind of server",
		},
		"database/exposure": {why: "it is pure: it decides at which addresses a server is reachable"},
		"internal/host/portfilter": {
			may: []string{"internal/host/sockdiag"},
			why: "it filters the sockets of a port, and knows no database",
		},
		"internal/dbkind": {why: "config reads it, and must link no driver"},
	},
	modules: []foreign{
		{
			"golang.org/x/sys/unix",
			[]string{
				"database/local", "database/postgresql/internal/pgsql", "database/internal/confine",
				"internal/host/portfilter",
			},
			"system calls are the adapters', and the clock is daemon's",
		},
		{"github.com/google/nftables", []string{"internal/host/portfilter"}, "nftables' types stop at their adapters"},
		{
			"github.com/go-sql-driver/mysql",
			[]string{"database/internal/mysqlbase"},
			"a database's protocol stops at its probe and its adapter",
		},
		{
			"github.com/jackc/pgx",
			[]string{
				"database/postgresql", "database/postgresql/internal/basebackup",
				"database/postgresql/internal/kept", "database/postgresql/internal/pgsql",
				"database/postgresql/internal/relay", "database/postgresql/internal/salvage",
				"database/postgresql/internal/settings",
			},
			"a database's protocol stops at its probe and its adapter",
		},
	},
}

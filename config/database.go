package config

import (
	"net/netip"
	"time"
)

// Database is the server behind a group, which solevip opens and closes itself. What isn't written is found on the machine.
type Database struct {
	Kind string `mapstructure:"kind" required:"true" oneof:"mariadb mysql postgresql" hint:"write kind: mariadb, kind: mysql, or kind: postgresql"`
	// AloneAfter is how long commits wait for a partner that doesn't answer: a duration, or never.
	AloneAfter string `mapstructure:"alone_after" default:"5s" plain:"true" hint:"write a duration, such as 5s, or never: rather no writes than one copy"`
	// Alone and Never are what AloneAfter says.
	Alone time.Duration `mapstructure:"-"`
	Never bool          `mapstructure:"-"`
	// DownAfter is how long no commit may end on a writer, until it hands over to its partner.
	DownAfter time.Duration `mapstructure:"down_after" default:"4s" range:"3s-1h"`
	// CloseWithin is how long a planned move waits for transactions to end.
	CloseWithin time.Duration `mapstructure:"close_within" default:"10s" range:"100ms-10m"`
	// HoldAnswers has the guard hold back answers to clients while commits wait for a silent partner.
	HoldAnswers bool `mapstructure:"hold_answers" default:"true"`
	// Addresses has where each member's server is reached by the others.
	Addresses map[string]netip.Addr `mapstructure:"addresses" computed:"cluster.nodes.NODE.address" entry:"NODE" hint:"write addresses: {db1: 10.1.0.5, db2: 10.1.0.6}"`
	// ReplicationTLS is nil where members use TLS if the other server has it, and check nothing.
	ReplicationTLS *ReplicationTLS `mapstructure:"replication_tls" short:"mode" hint:"write replication_tls: {mode: verify-full, ca_file: /etc/ssl/db-ca.crt}"`
	Port           uint16          `mapstructure:"port" computed:"3306; for postgresql 5432" range:"1-65535"`
	Socket         string          `mapstructure:"socket" computed:"the server's"`
	Data           string          `mapstructure:"data" computed:"the server's"`
	Unit           string          `mapstructure:"unit" computed:"mariadb.service; mysql.service or mysqld.service; for postgresql the server's, such as postgresql@15-main"`
	Control        string          `mapstructure:"control"`
	RebuildCommand RebuildCommand  `mapstructure:"rebuild_command" short:"path"`
	Username       string          `mapstructure:"username" computed:"root; for postgresql who owns the data"`
	PasswordFile   string          `mapstructure:"password_file"`
	PasswordEnv    string          `mapstructure:"password_env"`
	Password       Secret          `mapstructure:"-"`
}

// RebuildCommand is a program that restores a backup; one without a Path is none.
type RebuildCommand struct {
	Path string   `mapstructure:"path" required:"true" hint:"write the program's absolute path"`
	Args []string `mapstructure:"args" hint:"write args: [...]"`
	User string   `mapstructure:"user" computed:"who owns the data"`
}

// ReplicationTLS is what a member demands of another member's server, and shows to it.
type ReplicationTLS struct {
	Mode     string `mapstructure:"mode" required:"true" oneof:"prefer require verify-ca verify-full"`
	CAFile   string `mapstructure:"ca_file"`
	CertFile string `mapstructure:"cert_file"`
	KeyFile  string `mapstructure:"key_file"`
}

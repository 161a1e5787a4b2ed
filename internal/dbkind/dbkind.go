// Package dbkind is the table of the kinds of database server that solevip manages. A row has all
// that code outside the kind's own package must know, so that no such code compares a kind's name.
//
// The table imports nothing, so that a program that only reads the configuration links no driver.
// That is why the constructors are in package dbdriver, beside the contract that they fulfil.
package dbkind

import (
	"fmt"
	"strings"
)

// Kind is one kind of database server.
type Kind struct {
	// Name is the value of database.kind in the file, and the component in the driver's log lines.
	Name string
	// Title is the product's name in messages.
	Title string
	// Port is the default of database.port.
	Port uint16
	// User is the default of database.username. It is "" if the driver finds the user on the node.
	User string
	// VerifiesCAAlone says that a replica can verify the primary's CA without verifying its
	// address. The mode verify-ca of replication_tls needs that.
	VerifiesCAAlone bool
	// UpgradesData says that a server can start with the data of an earlier major version.
	UpgradesData bool
	// Units has patterns for the units of the kind's packages, and DataDirs has the directories in
	// which those keep their data. A group's services must leave both alone.
	Units, DataDirs []string
	// Tested are the major versions against which a part of "make test-all" runs the driver.
	// TwoPartMajor says that a major version has two numbers, as in 10.11.
	Tested       []string
	TwoPartMajor bool
}

// All returns the table. After a row is added, the tests of dbdriver say what else the kind needs.
func All() []Kind {
	units, dirs := []string{"mariadb.service", "mysql.service", "mysqld.service"}, []string{"/var/lib/mysql", "/var/lib/mariadb"}
	return []Kind{
		{
			Name: "mariadb", Title: "MariaDB", Port: 3306, User: "root", Units: units, DataDirs: dirs,
			Tested: []string{"10.11", "11.8"}, TwoPartMajor: true, UpgradesData: true,
		},
		{
			Name: "mysql", Title: "MySQL", Port: 3306, User: "root", VerifiesCAAlone: true, Units: units, DataDirs: dirs,
			Tested: []string{"8.0", "8.4", "9.7"}, TwoPartMajor: true, UpgradesData: true,
		},
		{
			Name: "postgresql", Title: "PostgreSQL", Port: 5432, VerifiesCAAlone: true,
			Units:    []string{"postgresql.service", "postgresql@*.service", "postgresql-[0-9]*.service"},
			DataDirs: []string{"/var/lib/postgresql", "/var/lib/pgsql"},
			Tested:   []string{"14", "15", "16", "17", "18", "19"},
		},
	}
}

// Names returns the names of all kinds, in the order of the table.
func Names() []string {
	var names []string
	for _, k := range All() {
		names = append(names, k.Name)
	}
	return names
}

// Lookup returns the kind with this name. There is no default kind.
func Lookup(name string) (Kind, error) {
	for _, k := range All() {
		if k.Name == name {
			return k, nil
		}
	}
	return Kind{}, fmt.Errorf("unknown kind of database %q (known: %s)", name, strings.Join(Names(), ", "))
}

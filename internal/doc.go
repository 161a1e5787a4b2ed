// Package internal has no code. Its folders are the lowest floor, and import no other part.
//
// This folder answers one question: what do several parts need? A package belongs here only if it
// knows no feature, and can't live with the one part that uses it.
//
//	cert     the cluster's certificates
//	dbkind   the table of the kinds of database
//	host     files, processes, systemd and hardware
//	network  link changes, limits on clients, and HTTP requests
//	private  text that may quote a database's rows
//	problem  typed problems, and their tracker
//	service  the description of a mount, a unit or an OCF agent
//	set      sets of values
//	text     printing, masking and shortening text
package internal

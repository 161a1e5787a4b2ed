// Package local has what the adapters of database servers share about this machine: the server's
// processes, its data directory and how that is replaced, what is kept of earlier data, and the
// stream in which a copy comes. It knows no kind of server.
package local

package vip

import "github.com/solevip/solevip/internal/problem"

// Survey is how the addresses that are up stand to the network around them.
type Survey struct {
	// Moved are groups of which the neighbours must be told anew where the addresses are: these were
	// gone for a moment, their link was made anew or got another MAC address, or its cable is back.
	// Or the gateway has not learnt it.
	Moved []string
	// Unreachable says, by group, which addresses clients can't reach, and why.
	Unreachable map[string][]string
	// Problems are the same, with codes.
	Problems map[string][]problem.Problem
}

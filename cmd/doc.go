// Package cmd has no code. Its folders are the programs solevip and solevip-lab.
//
// This folder answers one question: what does the operator type? Commands, flags and their output
// belong here, and so does the wiring, which translates the configuration to the options of the other
// packages. No other folder imports config, or chooses an adapter.
package cmd

// Vcsim serves govmomi's vCenter simulator with one virtual machine, vsphere1. It is a module of its
// own, so that solevip does not depend on govmomi.
//
// It writes its certificate to the file that its argument names, and prints its address. Then it
// performs one event for each line of input, and prints the power state and the number of sessions.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"log"
	"net/url"
	"os"

	"github.com/vmware/govmomi"
	"github.com/vmware/govmomi/find"
	"github.com/vmware/govmomi/object"
	"github.com/vmware/govmomi/simulator"
	"github.com/vmware/govmomi/vim25/mo"
	"github.com/vmware/govmomi/vim25/types"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func main() {
	ctx := context.Background()
	model := simulator.VPX()
	defer model.Remove()
	check(model.Create())
	model.Service.TLS = new(tls.Config)
	model.Service.Listen = &url.URL{Host: "127.0.0.1:0", User: url.UserPassword("fence@vsphere.local", "s3cret<&>ü")}
	server := model.Service.NewServer()
	defer server.Close()
	check(os.WriteFile(os.Args[1], pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))

	client := must(govmomi.NewClient(ctx, server.URL, true))
	finder := find.NewFinder(client.Client)
	wait := func(task *object.Task, err error) { check(must(task, err).Wait(ctx)) }
	state := func(vm *object.VirtualMachine) *simulator.VirtualMachine {
		return model.Map().Get(vm.Reference()).(*simulator.VirtualMachine)
	}
	vm := must(finder.VirtualMachine(ctx, "/DC0/vm/DC0_H0_VM0"))
	other := must(finder.VirtualMachine(ctx, "/DC0/vm/DC0_C0_RP0_VM0"))
	firstHost := must(vm.HostSystem(ctx))
	wait(vm.Rename(ctx, "vsphere1"))
	events := map[string]func(){
		"":           func() {},
		"stop":       func() { wait(vm.PowerOff(ctx)) },
		"suspend":    func() { wait(vm.Suspend(ctx)) },
		"disconnect": func() { wait(firstHost.Disconnect(ctx)) },
		"maintain":   func() { wait(firstHost.EnterMaintenanceMode(ctx, 0, false, nil)) },
		"move":       func() { wait(vm.Relocate(ctx, types.VirtualMachineRelocateSpec{Host: state(other).Runtime.Host}, "")) },
		"rename":     func() { wait(vm.Rename(ctx, "another")) },
		"duplicate":  func() { state(other).Name = "vsphere1" },
		"orphan":     func() { state(vm).Runtime.ConnectionState = types.VirtualMachineConnectionStateOrphaned },
		"managed-esxi": func() {
			instance := model.Map().Get(types.ManagedObjectReference{Type: "ServiceInstance", Value: "ServiceInstance"})
			instance.(*simulator.ServiceInstance).Content.About.ApiType = "HostAgent"
			model.Map().Get(firstHost.Reference()).(*simulator.HostSystem).Summary.ManagementServerIp = "192.0.2.1"
		},
	}
	fmt.Println(server.URL.Host)
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		events[input.Text()]()
		var manager mo.SessionManager
		check(client.RetrieveOne(ctx, *client.ServiceContent.SessionManager, []string{"sessionList"}, &manager))
		fmt.Println(must(vm.PowerState(ctx)), len(manager.SessionList)-1)
	}
}

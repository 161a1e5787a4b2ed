# How to cut the power of virtual machines: one node for each cloud or hypervisor. Copy the part of yours under
# fencing: in solevip.yaml, and see with "solevip check" and "solevip fence test NODE" that it works.
# Secrets are in files that only root can read, of one line each. The scripts are in this folder.
fencing:
  # The agent stops an instance only from another instance that runs, so all members must be in EC2. Allow its user
  # to describe, stop and start instances. Leave hibernation disabled, because a hibernated instance counts as off.
  aws1:
    levels:
      - - agent:
            name: fence_aws
            options: {region: eu-central-1, plug: i-0123456789abcdef0}
            environment:           # not needed if the instance has an IAM role
              AWS_SHARED_CREDENTIALS_FILE: /etc/solevip/aws-credentials
              # HTTPS_PROXY: http://10.0.0.1:3128

  # Install python3-azure, and register an application that may read, power off and start the machine.
  # Leave hibernation disabled here, too.
  azure1:
    levels:
      - - agent:
            name: fence_azure_arm
            options:
              plug: azure1
              resourceGroup: databases
              subscriptionId: 00000000-0000-0000-0000-000000000001
              tenantId: 00000000-0000-0000-0000-000000000002
              username: 00000000-0000-0000-0000-000000000003
            password_file: /etc/solevip/azure.pass

  # Create a service account that may read, stop and start instances.
  gcp1:
    levels:
      - - agent:
            name: fence_gce
            options: {project: orders, zone: europe-west3-a, plug: gcp1, serviceaccount: /etc/solevip/gcp.json}

  # Install python3-novaclient and python3-keystoneclient.
  openstack1:
    levels:
      - - agent:
            name: fence_openstack
            options:
              auth_url: https://keystone.example.net:5000/v3
              project_name: databases
              username: fence
              uuid: 00000000-0000-0000-0000-000000000004
            password_file: /etc/solevip/openstack.pass

  # Create a user that may read the whole vCenter, and power this machine off and on.
  # The CA certificates are in https://VCENTER/certs/download.zip.
  vsphere1:
    levels:
      - - script:
            path: /etc/solevip/fence-vsphere.py
            args: [vcenter.example.net, vsphere1, fence@vsphere.local, /etc/solevip/vsphere.pass, /etc/solevip/vsphere-ca.crt]
            timeout: 30s

  # Save an API token as USER@REALM!NAME=SECRET. The token and its user need VM.Audit and VM.PowerMgmt on the machine,
  # and Sys.Audit on /. The script tries the hosts in order. Their CA certificate is /etc/pve/pve-root-ca.pem.
  proxmox1:
    levels:
      - - script:
            path: /etc/solevip/fence-proxmox.py
            args: ["10.1.0.20,10.1.0.21", "101", /etc/solevip/proxmox.token, /etc/solevip/proxmox-ca.crt]
            timeout: 30s

  # Let root on the other members log in to the hypervisor with an SSH key.
  libvirt1:
    levels:
      - - script: {path: /etc/solevip/fence-virsh.sh, args: [hypervisor1, libvirt1]}

# Installs solevip, upgrades it, adds or removes a node, and applies a changed configuration or renewed
# certificates, with the VIPs up.
#
#   ansible-playbook -i db1,db2,arb -u root -e solevip_files=orders solevip.yaml
#
# List the nodes of one cluster, by their names in solevip.yaml. Set these with -e, or in the inventory:
#
#   solevip_files      the folder that "solevip init" wrote. Each node gets the files in its own
#                      subfolder, with their modes. No file is ever deleted from a node.
#   solevip_packages   the folder with the .deb or .rpm of one version (default: the current folder).
#                      While a node is added or removed, that must be the version that is running.
#   solevip_wait       seconds to wait for a healthy cluster, before and after each node (default: 120)
#   solevip_overwrite  true replaces files that were edited on a node. A replaced file is always
#                      kept beside the new one.
#   solevip_remove     the node to remove, which the configuration in the folders no longer lists. Its
#                      daemon and its database server are stopped for good, and its data stays. Leave
#                      it out of the inventory only if its machine is gone.
#   solevip_force      true starts stopped daemons, and works on a cluster that is not healthy.
#                      That may take the VIPs down. It still stops at a node that makes things worse.
#
# After a failure, correct the cause and run it again. Upgrade shared arbiters before the clusters
# that they serve. The playbook does not downgrade, open firewalls, run "solevip db init", or apply
# a change that needs a restart: see docs/operation.md.
#
# If you edit it: from ansible-core 2.19 on, a template without output gives None instead of '',
# a condition must give a boolean, and delegate_to must be defined even for a task that is skipped.

- name: Find out what each node needs
  hosts: all
  become: true
  gather_subset: ["!all", "!min", pkg_mgr, platform]
  any_errors_fatal: true
  vars:
    ansible_pipelining: true
    here: "{{ lookup('env', 'PWD') }}"
    folder: "{{ [here, solevip_files | expanduser, inventory_hostname] | path_join }}"
    sources: "{{ query('fileglob', folder ~ '/*') | sort }}"
    names: "{{ sources | map('basename') | list }}"
    pattern: >-
      {{ 'solevip_*_%s.deb' % {'x86_64': 'amd64', 'aarch64': 'arm64'}[ansible_facts.architecture]
         if ansible_facts.pkg_mgr == 'apt' else 'solevip-*.%s.rpm' % ansible_facts.architecture }}
    packages: "{{ query('fileglob', [here, solevip_packages | default('.') | expanduser, pattern] | path_join) }}"
    view: "{{ (status.stdout | default('') or '{}') | from_json }}"
    # These map a file's name to its checksum: in the folder, on the node, and after the last run.
    wanted: "{{ dict(names | zip(query('file', *sources, rstrip=false) | map('hash', 'sha1'))) }}"
    present: "{{ dict(found.files | map(attribute='path') | map('basename') | zip(found.files | map(attribute='checksum'))) }}"
    recorded: "{{ record.content | default('') | b64decode | default('{}', true) | from_json }}"
    differing: "{{ wanted.items() | reject('in', present.items()) | map('first') | list }}"
    leaving: "{{ solevip_remove | default('') }}"
    joins: "{{ inventory_hostname in solevip_cluster.joining }}"
    edited: "{{ present.items() | reject('in', recorded.items()) | map('first') | intersect(differing) }}"
  tasks:
    - name: Read the daemon's status
      ansible.builtin.command: /usr/sbin/solevip status -o json
      register: status
      check_mode: false
      changed_when: false
      failed_when: false

    - name: Refuse another node's machine
      ansible.builtin.assert:
        that: not view or view.node == inventory_hostname
        fail_msg: This machine runs as node {{ view.node | default('') }}. Correct the inventory.
        quiet: true

    # Its machine may serve another cluster by now, even if no daemon is running.
    - name: Read the configuration of a node that is being removed
      ansible.builtin.slurp:
        src: /etc/solevip/solevip.yaml
      register: former
      failed_when: false
      no_log: true
      when: inventory_hostname == leaving

    - name: Plan nothing more for a node that is being removed
      ansible.builtin.meta: end_host
      when: inventory_hostname == leaving

    - name: Look for the node's files and its package
      ansible.builtin.assert:
        that:
          - solevip_files is defined
          - "'solevip.yaml' in names"
          - "'ca.key' not in names"
          - ansible_facts.pkg_mgr in ['apt', 'dnf', 'dnf5']
          - packages | length == 1
        fail_msg: >-
          solevip_files must have a folder {{ inventory_hostname }}, with solevip.yaml and without the authority's ca.key.
          solevip_packages must have exactly one {{ pattern }}, for apt or dnf.
        quiet: true

    - name: Compare the nodes' configurations with the running cluster
      ansible.builtin.set_fact:
        solevip_cluster:
          name: "{{ configuration.cluster.name | default('') }}"
          address: "{{ (configuration.cluster.nodes[inventory_hostname] | default({}, true)).address | default('') }}"
          listed: "{{ listed }}"
          running: "{{ running }}"
          # A node that has never taken part joins a cluster that works without it.
          # So does one that an interrupted run has started, and left without a vote.
          joining: "{{ listed | difference(started) | union(without_vote | intersect(listed) | intersect(running)) if views else [] }}"
          dropped: "{{ known | map(attribute='name') | difference(listed) }}"
          votes: "{{ known | selectattr('voter', 'defined') | list | length > 0 }}"
          etcd: "{{ (configuration.ledger | default({}, true)).backend | default('') == 'etcd' }}"
          fenced: "{{ configuration.fencing | default({}, true) | map('string') | list }}"
          text: "{{ text }}"
      vars:
        text: "{{ lookup('file', folder ~ '/solevip.yaml').splitlines() | join('\n') }}"
        configuration: "{{ text | from_yaml }}"
        listed: "{{ configuration.cluster.nodes | map('string') | list }}"
        views: "{{ ansible_play_hosts | map('extract', hostvars, ['status', 'stdout']) | select | map('from_json') | list }}"
        running: "{{ views | map(attribute='node') | list }}"
        holders: "{{ views | map(attribute='groups') | flatten | map(attribute='holder') | list }}"
        without_vote: "{{ known | selectattr('voter', 'defined') | rejectattr('voter') | map(attribute='name') | difference(holders) }}"
        known: "{{ views | map(attribute='nodes') | flatten }}"
        started: "{{ (known | selectattr('boot') if views | selectattr('quorum') | list else known) | map(attribute='name') | list }}"

    - name: Refuse an unclear change of the nodes
      ansible.builtin.assert:
        that: not objections or solevip_force | default(false) | bool and leaving not in cluster.listed and not ambiguous
        fail_msg: "{{ objections }}"
        quiet: true
      vars:
        cluster: "{{ solevip_cluster }}"
        all_clusters: "{{ ansible_play_hosts | map('extract', hostvars, 'solevip_cluster') | list }}"
        copies_differ: "{{ all_clusters | map(attribute='text') | unique(case_sensitive=true) | list | length > 1 }}"
        ambiguous: "{{ leaving | length > 0 and copies_differ or all_clusters | map(attribute='listed') | map('sort') | unique | list | length > 1 }}"
        objections: "{{ (lines or '').split() | join(' ') }}"
        lines: |
          {% if copies_differ and (leaving or all_clusters | selectattr('joining') | list or all_clusters | selectattr('dropped') | list) %}
            The copies of solevip.yaml in {{ solevip_files }} differ. Copy the right one to every node's folder.
          {% elif leaving in cluster.listed %}
            Take {{ leaving }} out of solevip.yaml in every folder first.
          {% elif leaving and not cluster.dropped and leaving not in groups.all %}
            The cluster has no node {{ leaving }}.
          {% elif cluster.dropped | difference([leaving]) %}
            The configuration no longer lists {{ cluster.dropped | join(' and ') }}. Name one node to remove, with -e solevip_remove=NODE.
          {% elif (leaving or cluster.joining | intersect(ansible_play_hosts)) and cluster.listed | difference(ansible_play_hosts) %}
            The inventory must list all nodes, but lacks {{ cluster.listed | difference(ansible_play_hosts) | join(' and ') }}.
          {% elif leaving and cluster.joining %}
            Add {{ cluster.joining | join(' and ') }} in one run, and remove {{ leaving }} in another.
          {% elif leaving and cluster.votes and cluster.listed | length < 3 %}
            Without {{ leaving }}, one failure would cost the quorum. Add an arbiter first, with solevip init --add-arbiter.
          {% endif %}

    - name: Warn of differing configurations
      ansible.builtin.debug:
        msg: "WARNING: the copies of solevip.yaml in {{ solevip_files }} differ. Unless you intend that, copy the right one to every node's folder."
      run_once: true
      when: ansible_play_hosts | map('extract', hostvars, ['solevip_cluster', 'text']) | unique(case_sensitive=true) | list | length > 1

    - name: Look for a new node's address
      ansible.builtin.command: ip -oneline address show to {{ solevip_cluster.address.split('%')[0] | quote }}
      register: addresses
      check_mode: false
      changed_when: false
      failed_when: false
      when: joins and solevip_cluster.address | length > 0

    - name: Refuse a new node that lacks its address
      ansible.builtin.assert:
        that: addresses.rc | default(1) != 0 or addresses.stdout | length > 0 or solevip_force | default(false) | bool
        fail_msg: This machine doesn't have the address {{ solevip_cluster.address }}. Correct solevip.yaml, or the inventory.
        quiet: true
      when: joins

    - name: See whether a daemon has run here
      ansible.builtin.stat:
        path: /var/lib/solevip
      register: state_directory
      when: not view

    - name: Read the checksums of the node's files
      ansible.builtin.find:
        paths: /etc/solevip
        get_checksum: true
      register: found
      no_log: true # a checksum gives a weak password away

    - name: Read the checksums of the last run
      ansible.builtin.slurp:
        src: /etc/solevip/.ansible.json
      register: record
      failed_when: false
      no_log: true

    # An interrupted run leaves such files.
    - name: Look for files that are newer than the daemon
      ansible.builtin.command:
        argv: [find, /etc/solevip/, -maxdepth, "1", -newerct, "{{ view.configuration.since }}", -printf, '%f\n']
      register: newer
      check_mode: false
      changed_when: false
      when: view | length > 0

    - name: Refuse a daemon that was stopped
      ansible.builtin.assert:
        that: view | length > 0 or not state_directory.stat.exists or joins or solevip_force | default(false) | bool
        fail_msg: The daemon has run here, but is not responding now. Start it, or add -e solevip_force=true.
        quiet: true

    - name: Refuse to overwrite what was edited on the node
      ansible.builtin.assert:
        that: not edited or solevip_overwrite | default(false) | bool
        fail_msg: >-
          These files in /etc/solevip are not from this playbook, and differ from the folder's: {{ edited | join(', ') }}.
          Copy them to {{ folder }}, or add -e solevip_overwrite=true.
        quiet: true

    - name: Make the node's plan
      ansible.builtin.set_fact:
        solevip_plan:
          node: "{{ inventory_hostname }}"
          folder: "{{ folder }}"
          files: "{{ differing }}"
          checksums: "{{ wanted }}"
          package: "{{ packages[0] }}"
          version: "{{ version }}"
          start: "{{ not view }}"
          joins: "{{ joins }}"
          needed: >-
            {{ not view or joins or differing | length > 0 or view.version | regex_replace('[~+]', '.') != version
               or 'refused' in view.configuration or newer.stdout_lines | intersect(names) | length > 0 }}
          # Stopped daemons come first, since their votes are needed. Then arbiters, backups and holders.
          # A new node comes last, when all others know it and can fence it.
          turn: >-
            {{ 4 if joins
               else 0 if not view
               else 3 if view.groups | selectattr('up') | list
               else 1 if view.nodes | selectattr('name', 'eq', view.node) | selectattr('role', 'eq', 'arbiter') | list
               else 2 }}
      vars:
        # A package's name has a dot for each ~ and + of the version.
        version: "{{ packages[0] | basename | regex_replace('^solevip.(.+?)(-1)?[._](amd64|arm64|x86_64|aarch64)[.]...$', '\\1') | regex_replace('[~+]', '.') }}"
      no_log: true

    - name: Refuse another version while the nodes change
      ansible.builtin.assert:
        that: view.version | regex_replace('[~+]', '.') == solevip_plan.version
        fail_msg: >-
          This node runs version {{ view.version }}, but the package is {{ solevip_plan.version }}.
          Add or remove a node with the package of the running version, and upgrade in another run.
        quiet: true
      when: view | length > 0 and not joins and (leaving or solevip_cluster.joining | intersect(ansible_play_hosts)) | length > 0

    - name: Record the checksums of files that are in place already
      ansible.builtin.copy: &record
        content: "{{ solevip_plan.checksums | to_json(sort_keys=true) }}"
        dest: /etc/solevip/.ansible.json
        mode: "0600"
      no_log: true
      diff: false
      when: not solevip_plan.files

    - name: Put the nodes in order
      ansible.builtin.add_host:
        name: "{{ item }}"
        groups: solevip_in_order
      loop: "{{ ansible_play_hosts | map('extract', hostvars) | sort(attribute='solevip_plan.turn') | map(attribute='inventory_hostname') | list }}"
      changed_when: false

- name: Remove a node
  hosts: solevip_in_order[-1]
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    ansible_pipelining: true
    leaving: "{{ solevip_remove | default('') }}"
    reachable: "{{ leaving in groups.all }}"
    view: "{{ status.stdout | from_json }}"
    entry: "{{ view.nodes | selectattr('name', 'eq', leaving) | first | default({}) }}"
    responds: "{{ entry | length > 0 and entry.beat_age_ms >= 0 and not entry.fenced and not entry.silent | default(false) }}"
    needed_for: "{{ (needed_lines or '').split() }}"
    needed_lines: |
      {% for group in view.groups if leaving in [group.holder, group.suspect, group.next | default(''), group.database.writer | default('')] %}
        {{ group.name }}
      {% endfor %}
    # The groups that could not fail over without the node. That takes another fit member, with a replica.
    exposed: "{{ (exposed_lines or '').split() }}"
    exposed_lines: |
      {% for group in view.groups if leaving in group.members | default([]) %}
        {% set replicas = group.database.nodes | default([]) | rejectattr('async', 'defined') | selectattr('state', 'defined')
             | selectattr('state', 'eq', 'streaming') | map(attribute='node') | list %}
        {% for node in view.nodes if group.members | length > 2 and node.name in group.members and node.name not in [leaving, group.holder]
             and 'standby' not in node and 'barred' not in node and ('database' not in group or node.name in replicas)
             and ('reads' in group or group.name not in node.unfit | default({}) and [node.name, group.role] != [view.node, 'fault']) %}
        {% else %}
          {{ group.name }}
        {% endfor %}
      {% endfor %}
    voter_trouble: &voter_trouble
      [voter-unreachable, node-joining, ledger-disk-new, ledger-disk-put-back, ledger-disk-failed, ledger-disk-stalled, arbiter-unreachable, etcd-member-unreachable]
    # What the other nodes report that could cost the quorum once the node is stopped.
    risks: "{{ (risk_lines or '').splitlines() | map('trim') | select | unique | list }}"
    risk_lines: |
      {% for other in groups.solevip_in_order | map('extract', hostvars, ['status', 'stdout']) | select | map('from_json')
           if not other.groups or other.groups | rejectattr('protection', 'eq', 'vrrp') | list %}
        {{ '' if other.quorum else other.node ~ ' has no quorum' }}
        {% for node in other.nodes if node.name != leaving and (node.beat_age_ms < 0 or node.fenced or node.silent | default(false)) %}
          {{ node.name }} is not responding, or is fenced
        {% endfor %}
        {% for problem in other.problems | default([]) if problem.code in voter_trouble
             and leaving not in [problem.node | default(''), problem.reported_by | default('')] %}
          {{ problem.code }} {{ problem.node | default('') }} {{ problem.device | default('') }}
        {% endfor %}
      {% endfor %}
    standby_of: "{{ view.groups | selectattr('database.partner', 'defined') | selectattr('database.partner', 'eq', leaving) | list }}"
  tasks:
    - name: Go on unless a node is to be removed
      ansible.builtin.meta: end_play
      when: not leaving

    - name: Check the new configuration
      ansible.builtin.command:
        cmd: /usr/sbin/solevip check /dev/stdin
        stdin: "{{ solevip_cluster.text }}"
      check_mode: false
      changed_when: false

    - name: Refuse to remove a node that the cluster needs
      ansible.builtin.assert:
        that: not objection
        fail_msg: "{{ objection }} Nothing was changed."
        quiet: true
      vars:
        objection: "{{ (lines or '').split() | join(' ') }}"
        machine: "{{ hostvars[leaving] if reachable else {} }}"
        file: "{{ machine.former.content | default('') | b64decode | default('{}', true) | from_yaml }}"
        serves: "{{ (machine.status.stdout | default('{}', true) | from_json).cluster | default(file.cluster.name) | default(solevip_cluster.name) }}"
        lines: |
          {% if serves | string != solevip_cluster.name | string %}
            {{ leaving }} belongs to the cluster {{ serves }}, not to {{ solevip_cluster.name }}. Leave it out of the inventory.
          {% elif needed_for %}
            {{ leaving }} is the holder or the primary of {{ needed_for | join(' and ') }}, or may still have a VIP up.
            Run solevip switchover first, or wait until the node is fenced.
          {% elif responds and not reachable %}
            {{ leaving }} is running. List it in the inventory, so that it can be stopped.
          {% elif solevip_force | default(false) | bool %}
          {% elif risks %}
            Stopping {{ leaving }} could cost the quorum: {{ risks | join('; ') }}. Repair that first.
          {% elif exposed %}
            Without {{ leaving }}, no other member could take over {{ exposed | join(' and ') }}. Repair that, or add -e solevip_force=true.
          {% elif solevip_cluster.listed | difference(solevip_cluster.running) %}
            All other nodes must be running.
          {% endif %}

    - name: End a dry run here
      ansible.builtin.meta: end_play
      when: ansible_check_mode

    - name: Take the member out of service
      ansible.builtin.command: /usr/sbin/solevip node standby {{ leaving }} --reason "being removed"
      when: responds and entry.role == 'member' and 'standby' not in entry

    # With solevip_force there may be no other replica, and the primary then goes on alone.
    - name: Wait until no group depends on it
      ansible.builtin.command: /usr/sbin/solevip status -o json
      register: status
      until: not needed_for and (not standby_of or exposed | length > 0 and solevip_force | default(false) | bool)
      retries: "{{ solevip_wait | default(120) | int // 2 }}"
      delay: 2
      changed_when: false
      failed_when: not status.stdout

    # Not "db detach", which would end the failover of the whole group. The server stays read-only.
    - name: Stop its database servers and its daemon for good
      ansible.builtin.shell: |
        set -e
        for file in $(grep -ls -e '--run-dir /run/solevip --config' /etc/systemd/system/*.service.d/solevip.conf); do
          unit=$(basename "${file%.d/*}")
          systemctl stop "$unit"
          systemctl disable "$unit"
          [ -e "/etc/systemd/system/$unit" ] || systemctl mask "$unit"
          rm "$file"
        done
        systemctl daemon-reload
        for unit in solevip-arbiter solevip; do ! systemctl cat $unit >/dev/null 2>&1 || systemctl disable --now $unit; done
      delegate_to: "{{ leaving }}"
      when: reachable

    - name: Take its vote away
      ansible.builtin.command: /usr/sbin/solevip cluster remove {{ leaving }}
      when: solevip_cluster.votes and entry | length > 0

    - name: Clear its mark as out of service
      ansible.builtin.command: /usr/sbin/solevip node online {{ leaving }}
      when: entry.standby | default('') | length > 0

- name: Bring one node after the other up to date
  hosts: solevip_in_order
  serial: 1 # a failure ends the run, since the whole batch has failed
  become: true
  gather_facts: false
  vars:
    ansible_pipelining: true
    plan: "{{ solevip_plan }}"
    force: "{{ solevip_force | default(false) | bool }}"
    tries: "{{ solevip_wait | default(120) | int // 2 }}"
    stage: /var/cache/solevip-ansible # /tmp may forbid programs
    package: "{{ stage }}/{{ plan.package | basename }}"
    managers:
      deb:
        rehearse: apt-get install -y --no-remove --simulate
        unpack: dpkg-deb --extract {{ package }} {{ stage }}/root
        install: apt-get install -y --no-remove -o DPkg::Lock::Timeout=300
      rpm:
        rehearse: rpm --upgrade --test --nodeps --replacepkgs
        unpack: rpm --install --nodeps --noscripts --root {{ stage }}/root {{ package }}
        install: dnf install -y
    manager: "{{ managers[package[-3:]] }}"
    later_plans: >-
      {{ ansible_play_hosts_all[ansible_play_hosts_all.index(inventory_hostname) + 1:]
         | map('extract', hostvars, 'solevip_plan') | list }}

    view: "{{ (status.stdout | default('') or '{}') | from_json }}"
    before: "{{ solevip_before | default({'faults': [], 'held': [], 'fenceable': [], 'replicas': []}) }}"
    # The nodes that are missing on purpose.
    absent: "{{ [] if plan.joins else solevip_cluster.joining + [solevip_remove | default('')] | select | list }}"
    # These causes are the operator's choice, or last until every node has the new file.
    harmless: [only-member, vrrp-unknown, database-not-set-up, other-file, no-heir]
    voter_trouble: *voter_trouble
    upgraded: "{{ view.version | regex_replace('[~+]', '.') == plan.version }}"
    # The groups whose database works on this node. Among three members, a verdict hides the loss of one.
    replicas: "{{ (replica_lines or '').split() }}"
    replica_lines: |
      {% for group in view.groups if group.database.nodes | default([]) | length > 2 or solevip_remove is defined and 'database' in group %}
        {% for node in group.database.nodes if node.node == view.node and node.state | default('') in ['streaming', 'running'] %}
          {{ group.name }}
        {% endfor %}
      {% endfor %}
    # The faults of the cluster in the node's latest status.
    faults: "{{ (fault_lines or '').splitlines() | map('trim') | select | unique | list }}"
    fault_lines: |
      {% if not view %}
        the daemon is not responding
      {% else %}
        {% if not view.groups or view.groups | rejectattr('protection', 'eq', 'vrrp') | list %}
          {{ '' if view.quorum else 'no quorum' }}
          {% for node in view.nodes if node.name not in absent %}
            {% if node.beat_age_ms < 0 or node.fenced or node.silent | default(false) %}
              {{ node.name }} is not responding, or is fenced
            {% endif %}
            {% if node.name in before.fenceable and not node.fence_path_ok %}
              the fence devices of {{ node.name }} are not responding
            {% endif %}
          {% endfor %}
        {% endif %}
        {% for name in before.replicas if name not in replicas %}
          {{ view.node }} no longer replicates {{ name }}
        {% endfor %}
        {% for problem in view.problems | default([]) if problem.code in voter_trouble and problem.node | default('') not in absent %}
          {{ problem.code }} {{ problem.node | default('') }} {{ problem.device | default('') }}
        {% endfor %}
        {% for group in view.groups if [group.protection, group.role] != ['vrrp', 'arbiter'] %}
          {% set state = group.verdict.state | default('ready') %}
          {% set cause = group.verdict.cause.code | default('') %}
          {% set excused = cause in harmless %}
          {% if not group.held and group.name in before.held or not excused and (not group.held or state == 'down') %}
            {{ group.name }} is down
            {{ group.name }} can't fail over
          {% elif not excused and state != 'ready' %}
            {{ group.name }} can't fail over
          {% endif %}
        {% endfor %}
      {% endif %}
    new_faults: >-
      {{ (['the daemon is not running the new version and configuration'] if view and not expected | bool else [])
         + (faults | intersect(['the daemon is not responding', 'no quorum']) if plan.start and force | bool
            else faults | difference(before.faults)) }}
    expected: >-
      {{ upgraded | bool and view.configuration.in_force and 'refused' not in view.configuration
         and (plan.start or view.configuration.since == (reload.stdout | from_json).since) }}
    problems: "{{ view.problems | default([]) | map(attribute='what') | list }}"
  tasks:
    - name: Leave a node alone that is up to date
      ansible.builtin.meta: end_host
      when: not plan.needed

    - name: See that the cluster can spare this node
      when: not plan.start and not plan.joins
      block:
        - name: Wait for a healthy cluster
          ansible.builtin.command: /usr/sbin/solevip status -o json
          register: status
          until: not faults or force | bool or status.attempts | default(0) >= tries | int
          retries: "{{ tries | int + 1 }}"
          delay: 2
          check_mode: false
          changed_when: false
          failed_when: false

        - name: Refuse a cluster that is not healthy
          ansible.builtin.assert:
            that: not faults or force | bool
            fail_msg: >-
              This node was not changed: {{ faults | join('; ') }}.
              Run solevip status here and repair that, or add -e solevip_force=true.
            quiet: true

        - name: Remember how the cluster is
          ansible.builtin.set_fact:
            solevip_before:
              faults: "{{ faults }}"
              replicas: "{{ replicas }}"
              held: "{{ view.groups | selectattr('held') | map(attribute='name') | list }}"
              fenceable: "{{ view.nodes | selectattr('fence_path_ok') | map(attribute='name') | list }}"

    - name: Show the plan
      ansible.builtin.debug:
        msg: "{{ 'start' if plan.start else 'reload' }} with version {{ plan.version }}; new files: {{ plan.files | join(', ') or 'none' }}"
      changed_when: true

    - name: End a dry run here
      ansible.builtin.meta: end_host
      when: ansible_check_mode

    # Nothing may be installed before the check: the package reloads the daemon, and the daemon
    # picks up new certificates by itself.
    - name: Change the node
      block:
        - name: Copy /etc/solevip to a scratch directory
          ansible.builtin.shell: |
            set -e
            rm -rf {{ stage }}
            mkdir -m 0700 {{ stage }}
            [ -d /etc/solevip ] || mkdir -m 0750 /etc/solevip
            cp -a /etc/solevip/. {{ stage }}/etc

        - name: Add the new files to it
          ansible.builtin.copy:
            src: "{{ plan.folder }}/{{ item }}"
            dest: "{{ stage }}/etc/{{ item }}"
            owner: root
            group: root
            mode: preserve
          loop: "{{ plan.files }}"
          no_log: true
          diff: false

        - name: Upload the package
          ansible.builtin.copy:
            src: "{{ plan.package }}"
            dest: "{{ package }}"
            mode: "0644"
          diff: false

        - name: See that it can be installed, and unpack it
          ansible.builtin.shell: |
            set -e
            {{ manager.rehearse }} {{ package }} >&2
            {{ manager.unpack }} >&2
            {{ stage }}/root/usr/sbin/solevip version -o json
          register: unpacked
          failed_when: unpacked.rc != 0 or (unpacked.stdout | from_json).version | regex_replace('[~+]', '.') != plan.version

        # Only this command sees the scratch directory as /etc/solevip.
        - name: Check the new files with the new program
          ansible.builtin.command: >-
            unshare --mount sh -c 'mount --bind {{ stage }}/etc /etc/solevip &&
            {{ stage }}/root/usr/sbin/solevip check -o json --node {{ inventory_hostname }} {{ "" if plan.start else "--run-dir /run/solevip" }}'
          register: check
          changed_when: false

        - name: Put the new files in place
          ansible.builtin.copy:
            src: "{{ stage }}/etc/{{ item }}"
            dest: /etc/solevip/{{ item }}
            remote_src: true
            owner: root
            group: root
            mode: preserve
            backup: true
          loop: "{{ plan.files }}"
          register: placed
          no_log: true
          diff: false

        - name: Install the package
          ansible.builtin.command: "{{ manager.install }} {{ package }}"
          environment:
            DEBIAN_FRONTEND: noninteractive
            NEEDRESTART_SUSPEND: "1" # it could restart the database

        # The package's own reload may have been refused; it does not fail for that.
        - name: Reload the daemon
          ansible.builtin.command: /usr/sbin/solevip reload --yes -o json
          register: reload
          when: not plan.start

      rescue:
        # The daemon goes on with the former files. It needs them at its next start, too.
        - name: Restore the previous files
          ansible.builtin.command:
            argv: [mv, "{{ item.1 }}", "{{ item.0 }}"]
          loop: "{{ replaced | map(attribute='dest') | zip(replaced | map(attribute='backup_file')) | list }}"
          vars:
            replaced: "{{ placed.results | default([]) | selectattr('backup_file', 'defined') | list }}"

        - name: Stop at this node
          ansible.builtin.fail:
            msg: The task above failed. This node has its previous files, but may have the new package. No further node was changed.

      always:
        - name: Remove the scratch directory
          ansible.builtin.file:
            path: "{{ stage }}"
            state: absent
          diff: false

    - name: Record the checksums
      ansible.builtin.copy: *record
      no_log: true
      diff: false

    # If this run fails, the next one no longer takes the node for a new one.
    - name: Note that a new member's fence devices need a test
      ansible.builtin.copy:
        content: ""
        dest: &untested /etc/solevip/.ansible-fence-test
        mode: "0600"
      when: plan.joins and inventory_hostname in solevip_cluster.fenced

    - name: Start the daemon
      when: plan.start
      block:
        - name: See which unit is enabled
          ansible.builtin.command: systemctl is-enabled solevip
          register: enabled
          changed_when: false
          failed_when: false

        # An arbiter that was set up with the members' unit keeps it.
        - name: Enable and start the unit
          ansible.builtin.systemd:
            name: "{{ 'solevip-arbiter' if role == 'arbiter' and enabled.stdout != 'enabled' else 'solevip' }}"
            enabled: true
            state: started
          vars:
            role: "{{ (lookup('file', plan.folder ~ '/solevip.yaml') | from_yaml).cluster.nodes[inventory_hostname].role | default('member') }}"

    - name: Give a new node its vote
      ansible.builtin.command: /usr/sbin/solevip cluster add {{ inventory_hostname }}
      delegate_to: "{{ solevip_cluster.running | difference(solevip_cluster.joining) | first | default(inventory_hostname) }}"
      when: plan.joins and solevip_cluster.votes

    # A new ledger has no quorum until all its nodes have started.
    - name: Go on to the daemons that are still to start
      ansible.builtin.meta: end_host
      when: later_plans | selectattr('start') | rejectattr('joins') | list | length > 0

    # A good verdict can outlive a fault by one ttl.
    - name: Let one ttl pass
      ansible.builtin.wait_for:
        timeout: "{{ ((check.stdout | from_json).ttl_ms / 1000) | round(0, 'ceil') | int }}"

    - name: Wait until the new daemon finds the cluster as healthy as before
      ansible.builtin.command: /usr/sbin/solevip status -o json
      register: status
      until: not new_faults or status.attempts | default(0) >= tries | int
      retries: "{{ tries | int + 1 }}"
      delay: 2
      changed_when: false
      failed_when: false

    - name: Stop if the cluster is less healthy than before
      ansible.builtin.assert:
        that: not new_faults
        fail_msg: >-
          This node was changed, and now: {{ new_faults | join('; ') }}.
          No further node was changed. Run solevip status here. Replaced files are kept in /etc/solevip.
        quiet: true

    - name: Show the remaining problems
      ansible.builtin.debug:
        msg: "{{ problems }}"
      when: problems | length > 0

- name: Finish a change of the nodes
  hosts: solevip_in_order
  become: true
  gather_facts: false
  vars:
    ansible_pipelining: true
    cluster: "{{ solevip_cluster }}"
    changed_nodes: "{{ cluster.joining | intersect(ansible_play_hosts) + [solevip_remove | default('')] | select | list }}"
    peers: "{{ cluster.running | difference(cluster.joining + [inventory_hostname]) }}"
  tasks:
    - name: See whether a member's fence devices need a test
      ansible.builtin.stat:
        path: *untested
      register: untested
      when: inventory_hostname in cluster.fenced and peers | length > 0 and not ansible_check_mode

    - name: Test a new member's fence devices, which cuts no power
      ansible.builtin.command: /usr/sbin/solevip fence test {{ inventory_hostname }}
      delegate_to: "{{ (cluster.fenced | intersect(peers) + peers + [inventory_hostname]) | first }}"
      when: untested.stat.exists | default(false)

    - name: Note that they have passed it
      ansible.builtin.file:
        path: *untested
        state: absent
      when: untested.stat.exists | default(false)

    - name: End unless a node was added or removed
      ansible.builtin.meta: end_play
      when: not changed_nodes or ansible_check_mode

    - name: Delete a removed node's entries from etcd
      ansible.builtin.command: /usr/sbin/solevip ledger gc
      run_once: true
      when: cluster.etcd and solevip_remove is defined

    - name: Warn of an even number of voters
      ansible.builtin.debug:
        msg: "WARNING: {{ cluster.listed | length }} voters tolerate only as many failures as {{ cluster.listed | length - 1 }} voters do. Add a node, or remove an arbiter."
      run_once: true
      when: cluster.votes and cluster.listed | length is even

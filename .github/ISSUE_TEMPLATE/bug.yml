name: Bug report
description: solevip does something wrong, or the manual does not match it.
body:
  - type: markdown
    attributes:
      value: >-
        Report a vulnerability [privately](https://github.com/solevip/solevip/security/advisories/new), not here.
        Remove passwords, keys and your data from everything that you paste.
  - type: textarea
    id: problem
    attributes:
      label: What happened
      description: What did you do, what did you expect, and what happened instead?
    validations:
      required: true
  - type: textarea
    id: versions
    attributes:
      label: Versions
      description: The output of `solevip version` on each node, the distribution, and any database server and fence device.
    validations:
      required: true
  - type: textarea
    id: status
    attributes:
      label: Status
      description: The output of `solevip status`, `solevip doctor --all` and `solevip history` on the affected node.
      render: text
  - type: textarea
    id: log
    attributes:
      label: Log
      description: The output of `journalctl -u 'solevip*'` on each node, from a minute before the problem began.
      render: text
  - type: textarea
    id: configuration
    attributes:
      label: Configuration
      description: Your `/etc/solevip/solevip.yaml`. Check its URLs and agents' options for secrets.
      render: yaml

# One Extensible broker has a tenth of the others' NIC, and none has published its load yet.
seed: 12
duration: 40s
cluster:
  manager: Extensible
  brokers:
    - {cores: 4, linkMbit: 25}
    - {cores: 4, linkMbit: 25}
    - {cores: 4, linkMbit: 25}
    - {cores: 4, linkMbit: 25}
    - {cores: 4, linkMbit: 25}
    - {cores: 4, linkMbit: 25}
    - {cores: 4, linkMbit: 25}
    - {cores: 4, linkMbit: 25}
    - {cores: 4, linkMbit: 25}
    - {cores: 4, linkMbit: 25}
    - {cores: 4, linkMbit: 25}
    - {cores: 0.5, linkMbit: 2.5}
  utilization: 0.55
  linkQueue: 60ms

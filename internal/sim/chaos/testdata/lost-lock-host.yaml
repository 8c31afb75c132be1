# The lost host has the leader's lock, so no leader sees it fall silent.
seed: 1
duration: 7m30s
cluster:
  manager: Extensible
  brokers:
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
  utilization: 0.15
  linkQueue: 60ms
events:
  - {at: 1m, kind: lost-host, for: 2m, broker: 3}

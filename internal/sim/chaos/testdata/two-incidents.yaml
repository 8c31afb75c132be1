# A runaway topic and a crash each have one incident, which names them.
seed: 1
duration: 12m
cluster:
  manager: Modular
  brokers:
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
  utilization: 0.35
  linkQueue: 60ms
events:
  - {at: 2m30s, kind: runaway, for: 1m, broker: 1, size: 1.1}
  - {at: 8m, kind: crash, for: 1m, broker: 3}

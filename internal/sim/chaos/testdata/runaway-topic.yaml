# One topic asks for more than a link, and is left with a backlog.
seed: 1
duration: 7m
cluster:
  manager: Modular
  brokers:
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
  utilization: 0.45
  reportedMbit: 10000
  linkQueue: 60ms
events:
  - {at: 1m20s, kind: runaway, for: 3m, broker: 2, size: 1.3}

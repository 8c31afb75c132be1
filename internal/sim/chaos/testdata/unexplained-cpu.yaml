# Two crashes leave all clients on one broker, whose bundles explain only a part of its CPU.
seed: 2509
duration: 13m0s
cluster:
  manager: Extensible
  brokers:
    - {cores: 0.75, linkMbit: 22.37}
    - {cores: 0.5, linkMbit: 13.37}
    - {cores: 0.75, linkMbit: 22.43}
  utilization: 0.42
  reportedMbit: 10000
  linkQueue: 60ms
events:
  - {at: 4m56s, kind: crash, for: 1m43s, broker: 2}
  - {at: 5m50s, kind: crash, for: 54s, broker: 1}
  - {at: 6m16s, kind: drain, for: 3m54s, broker: 1}

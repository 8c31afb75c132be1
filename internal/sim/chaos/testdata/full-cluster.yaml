# All traffic exceeds every link.
seed: 1
duration: 6m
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
  - {at: 1m20s, kind: growth, for: 2m, size: 1.12}

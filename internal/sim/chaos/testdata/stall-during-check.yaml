# A new leader plans a move to a starved broker, and learns of the stall during its health check.
seed: 4420
duration: 6m0s
cluster:
  manager: Extensible
  brokers:
    - {cores: 0.75, linkMbit: 17.81}
    - {cores: 0.75, linkMbit: 16.71}
    - {cores: 0.5, linkMbit: 10.17}
    - {cores: 0.5, linkMbit: 13.99}
  utilization: 0.25
  reportedMbit: 10000
events:
  - {at: 3m23s, kind: starve, for: 1m46s, broker: 4, size: 0.06}
  - {at: 3m43s, kind: kill-both, for: 49s}

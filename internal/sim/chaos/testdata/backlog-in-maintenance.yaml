# After a drain and a crash, one broker is left with a long backlog. Its demand alone would fit, but its clients wait.
seed: 356
duration: 17m0s
cluster:
  manager: Extensible
  brokers:
    - {cores: 2, linkMbit: 10.45}
    - {cores: 4, linkMbit: 24.88}
    - {cores: 2, linkMbit: 14.63}
  utilization: 0.39
  reportedMbit: 10000
events:
  - {at: 2m10s, kind: cut-leader, for: 2m41s}
  - {at: 6m35s, kind: drain, for: 3m39s, broker: 3}
  - {at: 6m36s, kind: kill-leader, for: 1m16s}
  - {at: 6m55s, kind: crash, for: 3m5s, broker: 2}

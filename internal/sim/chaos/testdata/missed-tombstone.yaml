# A leader that is cut off misses the tombstone of a broker that leaves for good.
seed: 2659
duration: 24m0s
cluster:
  manager: Modular
  brokers:
    - {cores: 0.5, linkMbit: 11.82}
    - {cores: 0.5, linkMbit: 11.01}
    - {cores: 0.75, linkMbit: 21.51}
    - {cores: 0.5, linkMbit: 11.45}
    - {cores: 0.75, linkMbit: 22.34}
    - {cores: 0.5, linkMbit: 14.08}
    - {cores: 1, linkMbit: 24.36}
    - {cores: 0.5, linkMbit: 10.06}
  utilization: 0.26
  reportedMbit: 10000
  linkQueue: 60ms
  policies: true
events:
  - {at: 6m9s, kind: cut-leader, for: 2m2s}
  - {at: 6m19s, kind: replace, broker: 6}

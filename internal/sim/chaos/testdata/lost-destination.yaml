# The destination of a drain dies. Pulsar reassigns the bundle just before it would be taken back.
seed: 4523
duration: 5m0s
cluster:
  manager: Modular
  brokers:
    - {cores: 0.75, linkMbit: 19.6}
    - {cores: 0.5, linkMbit: 14.23}
    - {cores: 0.5, linkMbit: 10.52}
    - {cores: 1, linkMbit: 21.64}
    - {cores: 1, linkMbit: 24.86}
    - {cores: 0.5, linkMbit: 11.8}
    - {cores: 0.75, linkMbit: 21.24}
    - {cores: 1, linkMbit: 27.23}
    - {cores: 1, linkMbit: 22.44}
  utilization: 0.51
events:
  - {at: 1m59s, kind: kill-leader, for: 1m20s}
  - {at: 2m28s, kind: surge, for: 40s, broker: 2, size: 1.43}
  - {at: 2m34s, kind: drain, for: 2m46s, broker: 2}
  - {at: 2m46s, kind: starve, for: 31s, broker: 3, size: 0.17}
  - {at: 2m59s, kind: crash, for: 1m32s, broker: 9}

# A segment with many keys asks for more than any link. Its halves stay apart for longer than Pulsar would leave them,
# and merge when the load has gone.
seed: 1
duration: 14m
cluster:
  manager: Modular
  brokers:
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
  utilization: 0.1
  reportedMbit: 10000
  linkQueue: 60ms
events:
  - {at: 30s, kind: hot-segment, for: 7m, broker: 2, size: 1.2}

# One key of a scalable topic asks for more than any link, so a split leaves all its traffic in one half.
seed: 1
duration: 5m
cluster:
  manager: Extensible
  brokers:
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
  utilization: 0.1
  linkQueue: 60ms
events:
  - {at: 30s, kind: hot-key, for: 4m30s, broker: 2, size: 1.2}

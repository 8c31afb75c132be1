# A surge and a drain each meet an outage. The leader is killed in the drain, while balancing is paused.
seed: 1
duration: 6m
cluster:
  manager: Extensible
  brokers:
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
  utilization: 0.1
events:
  - {at: 30s, kind: storage-outage, for: 1m}
  - {at: 40s, kind: surge, for: 30s, broker: 1, size: 0.3}
  - {at: 2m30s, kind: metadata-outage, for: 1m15s}
  - {at: 2m40s, kind: drain, for: 2m, broker: 2}
  - {at: 3m30s, kind: pause, for: 1m}
  - {at: 3m46s, kind: kill-leader, for: 30s}

# Applications stall their own topics.
seed: 1
duration: 11m30s
cluster:
  manager: Extensible
  brokers:
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
  utilization: 0.4
events:
  - {at: 3m, kind: no-producers, for: 3m30s, broker: 1}
  - {at: 3m, kind: no-consumers, for: 3m30s, broker: 2}
  - {at: 3m, kind: rate-limit, for: 3m30s, broker: 3}
  - {at: 7m, kind: blocked-key, for: 4m, broker: 1}
  - {at: 7m, kind: unacked-limit, for: 4m, broker: 2}
  - {at: 7m, kind: scheduled, for: 3m, broker: 3}

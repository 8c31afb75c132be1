# Two brokers return under new names, one of them after a freeze. A namespace is deleted.
seed: 1
duration: 18m30s
cluster:
  manager: Extensible
  brokers:
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
  utilization: 0.3
events:
  - {at: 30s, kind: freeze, for: 10s, broker: 2}
  - {at: 1m30s, kind: replace, broker: 2}
  - {at: 2m30s, kind: replace, broker: 3}
  - {at: 3m, kind: delete-namespace, broker: 1}

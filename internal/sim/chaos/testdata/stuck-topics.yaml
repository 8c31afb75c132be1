# Each broker has a stuck topic. Only a reader shows the fence, so the client's log must be asked.
seed: 1
duration: 7m
cluster:
  manager: Extensible
  brokers:
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
  utilization: 0.4
events:
  - {at: 4m5s, kind: stuck-fenced, for: 4m, broker: 1}
  - {at: 4m15s, kind: stuck-subscription, for: 4m, broker: 2}
  - {at: 4m25s, kind: stuck-loading, for: 4m, broker: 3}

# Each broker has a stuck topic. Load reports show the move of the last one late.
seed: 1
duration: 7m30s
cluster:
  manager: Modular
  brokers:
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
  utilization: 0.4
events:
  - {at: 4m5s, kind: stuck-closed, for: 4m, broker: 1}
  - {at: 4m15s, kind: stuck-writes, for: 4m, broker: 2}
  - {at: 4m25s, kind: stuck-clients, for: 4m, broker: 3}

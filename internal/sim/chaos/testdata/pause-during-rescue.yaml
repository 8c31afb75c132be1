# A rescue of Ballast's topics is still retrying its unload when a leader confirms a pause. The pause ends it.
seed: 20109
duration: 5m
cluster:
  manager: Modular
  brokers:
    - {cores: 1.5, linkMbit: 18.30}
    - {cores: 1, linkMbit: 13.42}
    - {cores: 2, linkMbit: 18.97}
    - {cores: 1.5, linkMbit: 19.88}
  utilization: 0.3
  reportedMbit: 10000
events:
  - {at: 114s, kind: crash, for: 36s, broker: 1}
  - {at: 125s, kind: cut-path, for: 38s, broker: 4}
  - {at: 153s, kind: pause, for: 40s}

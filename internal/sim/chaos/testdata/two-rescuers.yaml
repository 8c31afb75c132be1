# Both instances reassign the dead broker's system bundles. The later event has an old version, and no effect.
seed: 28
duration: 3m
cluster:
  manager: Extensible
  brokers:
    - {cores: 1.5, linkMbit: 17.3}
    - {cores: 1, linkMbit: 13.37}
    - {cores: 2, linkMbit: 23.56}
    - {cores: 1, linkMbit: 11.59}
    - {cores: 2, linkMbit: 27.84}
  utilization: 0.41
  reportedMbit: 10000
events:
  - {at: 2m44s, kind: crash, for: 3m11s, broker: 2}

# A rescue's connection to a lost host fails only after Pulsar has reassigned the bundle. It must leave the next owner
# alone, whose topics could not be loaded again in the outage.
seed: 400
duration: 4m0s
cluster:
  manager: Extensible
  brokers:
    - {cores: 2, linkMbit: 10.1}
    - {cores: 4, linkMbit: 23.08}
    - {cores: 2, linkMbit: 14.99}
    - {cores: 2, linkMbit: 14.13}
    - {cores: 4, linkMbit: 21.85}
    - {cores: 3, linkMbit: 19.45}
    - {cores: 4, linkMbit: 24.62}
  utilization: 0.25
events:
  - {at: 1m34s, kind: crash, for: 1m27s, broker: 1}
  - {at: 2m13s, kind: replace, broker: 6}
  - {at: 2m19s, kind: lost-host, for: 4m28s, broker: 2}
  - {at: 2m33s, kind: lost-host, for: 4m44s, broker: 5}
  - {at: 2m45s, kind: storage-outage, for: 2m0s}

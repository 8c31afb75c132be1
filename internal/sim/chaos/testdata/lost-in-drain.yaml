# Pulsar reassigns the bundle of a drain whose source is lost. It must not be moved a second time.
seed: 2190
duration: 7m0s
cluster:
  manager: Modular
  brokers:
    - {cores: 4, linkMbit: 24.46}
    - {cores: 2, linkMbit: 11.79}
    - {cores: 2, linkMbit: 10.92}
    - {cores: 4, linkMbit: 29.42}
  utilization: 0.36
  reportedMbit: 10000
  linkQueue: 20ms
events:
  - {at: 3m18s, kind: drain, for: 3m14s, broker: 1}
  - {at: 3m20s, kind: pause, for: 2m3s}
  - {at: 4m4s, kind: lost-host, for: 3m52s, broker: 2}
  - {at: 4m47s, kind: lost-host, for: 4m49s, broker: 1}

# A drawn schedule, which was not chosen for its result.
seed: 3
duration: 30m0s
cluster:
  manager: Modular
  brokers:
    - {cores: 1, linkMbit: 13.19}
    - {cores: 1, linkMbit: 14.8}
    - {cores: 1, linkMbit: 13.76}
  utilization: 0.43
  reportedMbit: 10000
  linkQueue: 20ms
events:
  - {at: 1m7s, kind: starve-all, for: 1m11s, size: 0.21}
  - {at: 5m40s, kind: surge, for: 2m6s, broker: 1, size: 0.99}
  - {at: 6m33s, kind: surge, for: 2m28s, broker: 3, size: 1.26}
  - {at: 6m46s, kind: drain, for: 40s, broker: 1}
  - {at: 7m3s, kind: starve-all, for: 2m47s, size: 0.26}
  - {at: 7m8s, kind: runaway, for: 2m17s, broker: 2, size: 0.9}
breaks: [Truthful/full]

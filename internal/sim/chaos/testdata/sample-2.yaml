# A drawn schedule, which was not chosen for its result.
seed: 2
duration: 30m0s
cluster:
  manager: Extensible
  brokers:
    - {cores: 3, linkMbit: 15.61}
    - {cores: 2, linkMbit: 10.68}
    - {cores: 3, linkMbit: 22.15}
    - {cores: 3, linkMbit: 15.47}
    - {cores: 2, linkMbit: 12.09}
    - {cores: 2, linkMbit: 11.69}
    - {cores: 2, linkMbit: 14.05}
    - {cores: 3, linkMbit: 15.23}
    - {cores: 4, linkMbit: 20.03}
    - {cores: 2, linkMbit: 14.29}
    - {cores: 2, linkMbit: 13.98}
    - {cores: 2, linkMbit: 13}
  utilization: 0.41
  fragile: [2, 5, 7, 11]
events:
  - {at: 5m55s, kind: crash, for: 16s, broker: 6}
  - {at: 5m57s, kind: starve-all, for: 1m6s, size: 0.38}
  - {at: 7m35s, kind: crash, for: 3m17s, broker: 5}

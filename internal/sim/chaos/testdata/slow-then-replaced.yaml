# A broker answers slowly, and then leaves for good.
seed: 2018
duration: 24m0s
cluster:
  manager: Modular
  brokers:
    - {cores: 2, linkMbit: 13.36}
    - {cores: 2, linkMbit: 11.41}
    - {cores: 2, linkMbit: 10.33}
    - {cores: 2, linkMbit: 11.08}
  utilization: 0.55
  linkQueue: 20ms
events:
  - {at: 5m30s, kind: freeze, for: 31s, broker: 1}
  - {at: 5m34s, kind: replace, broker: 4}
  - {at: 6m40s, kind: replace, broker: 1}

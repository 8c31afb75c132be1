# A drain and a crash leave all clients on two brokers. Their full links are no shared cause beside two empty ones.
seed: 2231
duration: 24m0s
cluster:
  manager: Extensible
  brokers:
    - {cores: 1.5, linkMbit: 16.43}
    - {cores: 1.5, linkMbit: 18.76}
    - {cores: 2, linkMbit: 26.47}
    - {cores: 1.5, linkMbit: 17.62}
  utilization: 0.47
  reportedMbit: 10000
events:
  - {at: 4m3s, kind: drain, for: 3m18s, broker: 2}
  - {at: 6m54s, kind: crash, for: 1m5s, broker: 3}
breaks: [Truthful/gate]

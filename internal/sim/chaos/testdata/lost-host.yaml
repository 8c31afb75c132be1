# A follower's host is lost.
seed: 1
duration: 7m
cluster:
  manager: Extensible
  brokers:
    - {cores: 8, linkMbit: 125}
    - {cores: 8, linkMbit: 125}
    - {cores: 8, linkMbit: 125}
  utilization: 0.045
  reportedMbit: 12.5
  linkQueue: 60ms
events:
  - {at: 1m20s, kind: lost-host, for: 4m, broker: 3}

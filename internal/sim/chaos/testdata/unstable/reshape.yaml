# A scalable topic with most of the cluster's traffic is split or merged every 30s, for ten minutes.
# It breaks Truthful/load in about one run of ten, so TestSchedules cannot state its result. Play it with
# make simulate SCHEDULE=FILE, also with the manager Extensible.
seed: 1
duration: 16m
cluster:
  manager: Modular
  brokers:
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
  utilization: 0.05
  linkQueue: 60ms
events:
  - {at: 10s, kind: reshape, for: 12m10s, broker: 2, size: 0.5}

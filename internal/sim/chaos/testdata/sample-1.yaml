# A drawn schedule, which was not chosen for its result.
seed: 1
duration: 30m0s
cluster:
  manager: Extensible
  brokers:
    - {cores: 1.5, linkMbit: 18.92}
    - {cores: 2, linkMbit: 24.62}
    - {cores: 1.5, linkMbit: 19.56}
    - {cores: 1.5, linkMbit: 19.64}
    - {cores: 2, linkMbit: 24.04}
  utilization: 0.26
  linkQueue: 60ms
  policies: true
events:
  - {at: 4m28s, kind: stuck-writes, for: 4m10s, broker: 4}
  - {at: 6m8s, kind: stuck-closed, for: 4m27s, broker: 2}
  - {at: 7m26s, kind: delete-namespace, broker: 5}

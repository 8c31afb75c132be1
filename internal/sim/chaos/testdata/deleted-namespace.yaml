# The leader and the standby of a Modular cluster must forget a namespace.
seed: 1
duration: 18m
cluster:
  manager: Modular
  brokers:
    - {cores: 2, linkMbit: 12.5}
    - {cores: 2, linkMbit: 12.5}
  utilization: 0.3
events:
  - {at: 2m30s, kind: delete-namespace, broker: 1}

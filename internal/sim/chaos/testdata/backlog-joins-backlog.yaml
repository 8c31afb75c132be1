# A backlog moves to a broker whose own clients still wait. Its sample lacks those bundles, so it shows no limit.
seed: 1
duration: 8m
cluster: {manager: Modular, utilization: 0.4, brokers: [{cores: 2, linkMbit: 12}, {cores: 2, linkMbit: 12}, {cores: 2, linkMbit: 12}]}
events:
  - {at: 3m, kind: failing-link, for: 40s, broker: 1, size: 0.2}
  - {at: 3m15s, kind: growth, for: 3m, size: 1.2}

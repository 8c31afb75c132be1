# The last plan must end. Spreading could redirect a bundle to a broker that then had to pass it back.
seed: 7452
duration: 15m0s
cluster:
  manager: Modular
  brokers:
    - {cores: 1, linkMbit: 24.73}
    - {cores: 1, linkMbit: 20.49}
    - {cores: 1, linkMbit: 28.21}
    - {cores: 0.75, linkMbit: 20.08}
    - {cores: 0.5, linkMbit: 11.67}
  utilization: 0.41
  reportedMbit: 10000
events:
  - {at: 2m27s, kind: storage-outage, for: 50s}
  - {at: 2m28s, kind: runaway, for: 1m54s, broker: 2, size: 1.32}
  - {at: 2m59s, kind: lost-host, for: 2m15s, broker: 4}
  - {at: 6m51s, kind: runaway, for: 1m54s, broker: 4, size: 1.23}
  - {at: 7m32s, kind: storage-outage, for: 2m20s}
breaks: [Helpful/relief]

# Pulsar hands a rescue back during an outage. Its topics stay closed unless it is unloaded again.
seed: 3180
duration: 5m0s
cluster:
  manager: Extensible
  brokers:
    - {cores: 4, linkMbit: 21.71}
    - {cores: 2, linkMbit: 12.93}
    - {cores: 2, linkMbit: 13.97}
    - {cores: 2, linkMbit: 13.89}
    - {cores: 2, linkMbit: 12.37}
  utilization: 0.33
  reportedMbit: 10000
  linkQueue: 60ms
events:
  - {at: 3m51s, kind: freeze, for: 29s, broker: 2}
  - {at: 3m58s, kind: freeze, for: 1m14s, broker: 5}
  - {at: 4m7s, kind: metadata-outage, for: 2m29s}

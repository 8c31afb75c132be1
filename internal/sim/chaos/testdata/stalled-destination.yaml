# A broker stalls after its canary. The queued moves to it are skipped.
seed: 2609
duration: 9m0s
cluster:
  manager: Modular
  brokers:
    - {cores: 0.5, linkMbit: 12.87}
    - {cores: 0.5, linkMbit: 13.3}
    - {cores: 0.5, linkMbit: 10.06}
  utilization: 0.53
  linkQueue: 20ms
events:
  - {at: 4m9s, kind: starve, for: 3m49s, broker: 3, size: 0.04}
  - {at: 4m13s, kind: surge, for: 2m58s, broker: 1, size: 1.67}
  - {at: 4m34s, kind: surge, for: 2m3s, broker: 3, size: 1.02}
  - {at: 4m48s, kind: freeze, for: 1m11s, broker: 3}
breaks: [Truthful/full]

# A plan sends a feed to the broker that its rival leaves. The queue must keep that order.
seed: 2016
duration: 2m0s
cluster:
  manager: Extensible
  brokers:
    - {cores: 3, linkMbit: 20.23}
    - {cores: 4, linkMbit: 25.02}
    - {cores: 2, linkMbit: 10.49}
    - {cores: 2, linkMbit: 10.72}
    - {cores: 4, linkMbit: 21.91}
    - {cores: 2, linkMbit: 13.81}
  utilization: 0.27
  policies: true
events: []

# The parts of a broker deployment that matter to Ballast, named as in Pulsar's chart.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: pulsar-broker}
spec:
  replicas: 0
  serviceName: pulsar-broker-headless
  podManagementPolicy: Parallel
  selector:
    matchLabels: {component: broker}
  template:
    metadata:
      labels: {component: broker}
    spec:
      nodeName: node # unscheduled pods are deleted without a grace period
      terminationGracePeriodSeconds: 150
      containers:
        - {name: pulsar-broker, image: pulsar}
---
apiVersion: v1
kind: Service
metadata: {name: pulsar-broker-headless}
spec:
  clusterIP: None
  selector: {component: broker}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: pulsar-broker}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {component: broker}

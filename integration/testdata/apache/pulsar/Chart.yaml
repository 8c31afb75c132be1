apiVersion: v2
name: pulsar
version: 0.0.0
description: A broker StatefulSet for tests. Like Pulsar's chart, it has an empty env and no replicas while autoscaling.

apiVersion: v2
name: ballast
description: Keeps the brokers of an Apache Pulsar cluster evenly loaded, and says why
type: application
# The program and the packages read their version from the next line.
version: &version 1.4.0
appVersion: *version
kubeVersion: ">=1.25.0-0"

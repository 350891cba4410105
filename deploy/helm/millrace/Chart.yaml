apiVersion: v2
name: millrace
description: A cluster of Millrace, a Kafka-compatible broker
type: application
version: 1.2.0
appVersion: "1.2.0"
kubeVersion: ">=1.27.0-0"

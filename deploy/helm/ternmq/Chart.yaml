apiVersion: v2
name: ternmq
description: A Raft group of TernMQ, a message broker for RocketMQ, Kafka, AMQP, MQTT, JMS and STOMP clients
type: application
version: 0.13.0
appVersion: 0.13.0
kubeVersion: ">=1.28.0-0"

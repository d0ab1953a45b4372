// What only Kafka clients need. scripts/bundle.mjs puts it into a bundle of its own, so that a server starts
// without it. Import it only with `import()`.
export { KafkaPort } from '../../server/kafka/kafka-port.ts'

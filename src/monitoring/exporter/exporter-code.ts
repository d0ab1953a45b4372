// What only `/metrics?style=exporter` and metricsForRabbitmq need. scripts/bundle.mjs puts it into a bundle of its own, so that a
// server starts without it. Import it only with `import()`.
export { metricsOfExporter } from './exporter-metrics.ts'
export { metricsOfRabbitmq } from '../../modules/amqp/admin/rabbitmq-metrics.ts'

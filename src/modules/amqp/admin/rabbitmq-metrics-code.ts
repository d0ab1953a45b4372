// Only metricsForRabbitmq needs this code, so it is a bundle of its own. Import it only with `import()`.
export { metricsOfRabbitmq } from './rabbitmq-metrics.ts'

// A separate bundle, because only `metricsForRabbitmq` needs this code. Load it only with `import()`.
export { metricsOfRabbitmq } from './rabbitmq-metrics.ts'

// The entry of the bundle for `/metrics?style=exporter` (scripts/bundle.mjs). Import it only with `import()`, so that a
// server starts without it.
export { metricsOfExporter } from './exporter-metrics.ts'

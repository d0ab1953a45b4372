// What only `/metrics?style=exporter` needs. scripts/bundle.mjs puts it into a bundle of its own, so that a
// server starts without it. Import it only with `import()`.
export { metricsOfExporter } from './exporter-metrics.ts'

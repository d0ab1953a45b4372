// What only the export to OpenTelemetry needs. scripts/bundle.mjs puts it into a bundle of its own, with the
// packages that it uses, so that a server starts without it. Import it only with `import()`.
export { realUploads } from '../../base/host/real/real-uploads.ts'
export { startOtlpExport } from '../../monitoring/otlp/otlp-export.ts'

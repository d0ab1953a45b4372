// The entry point of the OpenTelemetry export bundle, which includes its packages (scripts/bundle.mjs). Import it only
// with `import()`, so that a server starts without loading it.
export { realUploads } from '../../base/host/real/real-uploads.ts'
export { startOtlpExport } from '../../monitoring/otlp/otlp-export.ts'

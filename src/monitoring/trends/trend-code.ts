// The entry of the metrics history bundle (scripts/bundle.mjs), which the first sample loads. Import it only with
// `import()`, so that a server starts without it.
export { TrendRecorder } from './trend-recorder.ts'

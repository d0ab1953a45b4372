// What the first sample needs. scripts/bundle.mjs puts it into a bundle of its own, so that a server starts
// without it. Import it only with `import()`.
export { TrendRecorder } from './trend-recorder.ts'

// The entry of the alert bundle (scripts/bundle.mjs), which the first alert check loads. Import it only with
// `import()`, so that a server starts without it.
export { AlertWatch } from './alert-watch.ts'

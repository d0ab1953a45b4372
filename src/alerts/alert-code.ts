// What the first check needs. scripts/bundle.mjs puts it into a bundle of its own, so that a server starts
// without it. Import it only with `import()`.
export { AlertWatch } from './alert-watch.ts'

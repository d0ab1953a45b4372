// The entry point of the dashboard bundle (scripts/bundle.mjs). Import it only with `import()`, so that a server starts
// without loading it.
export { openDashboard } from './open-dashboard.ts'

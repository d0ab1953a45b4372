// What only the dashboard needs. scripts/bundle.mjs puts it into a bundle of its own, so that a server starts
// without it. Import it only with `import()`.
export { openDashboard } from './open-dashboard.ts'

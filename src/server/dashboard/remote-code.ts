// The entry point of the separate bundle for `ternmq dashboard` (scripts/bundle-commands.mjs).
export { serveDashboard } from './remote-dashboard.ts'

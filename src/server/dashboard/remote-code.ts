// What only `ternmq dashboard` needs. scripts/bundle-commands.mjs puts it into a bundle of its own.
export { serveDashboard } from './remote-dashboard.ts'

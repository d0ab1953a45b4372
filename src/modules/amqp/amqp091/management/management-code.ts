// scripts/bundle.mjs puts this into a bundle of its own, so that a server starts without it. Import it only with `import()`.
export { StartupImport } from './definitions/startup-import.ts'
export { ManagementGateway } from './management-gateway.ts'

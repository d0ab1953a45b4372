// A separate bundle (scripts/bundle.mjs), so that a server starts without it. Load it only with `import()`.
export { StartupImport } from './definitions/startup-import.ts'
export { ManagementGateway } from './management-gateway.ts'

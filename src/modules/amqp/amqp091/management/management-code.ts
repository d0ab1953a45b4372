// A separate bundle (scripts/bundle.mjs), so that a server starts without it. Load it only with `import()`.
export { DefinitionEntries } from './definitions/definition-entries.ts'
export { StartupImport } from './definitions/startup-import.ts'
export { ManagementGateway } from './management-gateway.ts'

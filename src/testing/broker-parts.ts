// The server code that a test broker needs. In the published package, this module loads a separate bundle with V8's
// code cache (scripts/bundle.mjs, docs/decisions/0015).
export { loadConfig } from '../server/config/load-config.ts'
export { System } from '../server/system/system.ts'
export { TestEnvironment } from './test-environment.ts'
